/** Builds the member's services, and puts permission checks, the audit log and usage counters in front of them. */

import type { SettingsService } from "../../api/index.ts";
import { LeadershipPolicy } from "../fitness/leadership-policy.ts";
import { wrapServices } from "../methods/wrap-services.ts";
import { MemberElections } from "../recipes/member-elections.ts";
import { MemberLocks } from "../recipes/member-locks.ts";
import { isBlank, ServingState } from "../requests/serving-state.ts";
import { CallUsage } from "../usage/call-usage.ts";
import { HistoryWarning } from "../usage/history-warning.ts";
import { LoadHistory } from "../usage/load-history.ts";
import { MemberUsage } from "../usage/member-usage.ts";
import { buildAdminServices } from "./build-admin-services.ts";
import type { CoreParts } from "./build-core.ts";
import { buildDataServices } from "./build-data-services.ts";
import { buildGate } from "./build-gate.ts";
import { buildMembership } from "./build-membership.ts";
import { buildSpace } from "./build-space.ts";
import type { UpkeepParts } from "./build-upkeep.ts";
import type { MemberOptions } from "./member-options.ts";
import type { PartList } from "./part-list.ts";

/** All parts of a member. */
export type BuiltParts = CoreParts & UpkeepParts & ReturnType<typeof buildServices>;

export function buildServices(
  options: MemberOptions,
  core: CoreParts,
  upkeep: UpkeepParts,
  parts: PartList,
) {
  const { clock } = options;
  const { access } = core;
  const { store, membership, lessor, instruments } = core.state;
  const { fence, corruption, divergence, fitness } = core;
  const serving = new ServingState({
    stage: "starting",
    isReceivingDatabase: false,
    get awaitsRestore() {
      if (options.awaitsRestore !== true) return false;
      return isBlank(store, membership, corruption.cause === null && fence.rejection === null);
    },
    get hasPeers() {
      return membership.count() > 1;
    },
    fence,
    corruption,
    divergence,
    fitness,
  });
  const spaceParts = buildSpace(options, core, upkeep, serving, parts);
  const { account, disks, diskRelief, reclaimer, prefixQuotas, memberQuotas, space } = spaceParts;
  if (options.warnsOfHistory) {
    const hasRetention = (): boolean => upkeep.autoCompactor.isEnabled();
    const { store } = core.state;
    const halve = options.limitsHistory
      ? () => upkeep.autoCompactor.compactOlder(account.history.middleRevision())
      : undefined;
    parts.add(
      new HistoryWarning({ store, account, hasRetention, halve, clock, logger: options.logger }),
    );
  }
  const { kv, watch, lease, history } = buildDataServices(options, core, upkeep, spaceParts, parts);
  const { membershipProposer, confirmOwnRemoval, cluster, handOver, manager, isLearner } =
    buildMembership(options, core, parts);
  const isCorrupt = (): boolean => core.corruption.cause !== null;
  const leadership = new LeadershipPolicy({ ...core.progress, handOver, disks, isCorrupt });
  core.fitness.onTick((fitness) => leadership.update(fitness));
  const admin = buildAdminServices(options, core, upkeep, serving, handOver, disks, parts);
  const { settings, maintenance, memberAuth, health } = admin;
  const { gate, held, auditLog, audit } = buildGate(options, core, serving, isLearner, parts);

  const recipeParts = {
    stall: core.fitness,
    access,
    lessor,
    clock,
    get services() {
      return ownServices;
    },
  };
  const services = {
    kv,
    watch,
    lease,
    cluster,
    maintenance,
    auth: memberAuth,
    lock: new MemberLocks(recipeParts),
    election: new MemberElections(recipeParts),
    settings: {
      settingList: (request, call) => settings.settingList(request, call),
      settingSet: (request, call) => settings.settingSet(request, call),
      prefixQuotaList: (request, call) => memberQuotas.prefixQuotaList(request, call),
      prefixQuotaSet: (request, call) => memberQuotas.prefixQuotaSet(request, call),
    } satisfies SettingsService,
    history,
    health,
  };
  // Locks and elections can write keys, even those of other clients, so their writes are audited.
  const ownServices = wrapServices(services, audit);
  const calls = new CallUsage({ access, clock });
  const load = new LoadHistory(instruments, calls, clock);
  parts.add(load);
  const usage = new MemberUsage({
    access,
    calls,
    space,
    watch,
    isOpen: options.opensDebugPages === true,
  });

  return {
    settings,
    reclaimer,
    account,
    disks,
    diskRelief,
    prefixQuotas,
    membershipProposer,
    confirmOwnRemoval,
    leadership,
    manager,
    services,
    isLearner,
    serving,
    gate,
    held,
    auditLog,
    load,
    usage,
    /** Services for use by edges, with permission checks and audit lines. */
    api: wrapServices(services, (row, handler) =>
      calls.count(row, audit(row, gate.guard(row, handler))),
    ),
  };
}
