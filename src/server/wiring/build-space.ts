/** Builds the components that account for the member's space, enforce its quotas and reclaim history. */

import { MemberPrefixQuotas } from "../quotas/member-prefix-quotas.ts";
import { PrefixQuotaGuard } from "../quotas/prefix-quota-guard.ts";
import { QuotaGuard } from "../quotas/quota-guard.ts";
import { SpaceReclaimer } from "../quotas/space-reclaimer.ts";
import { SpaceUsage } from "../usage/space-usage.ts";
import { SpaceWatch } from "../usage/space-watch.ts";
import type { CoreParts } from "./build-core.ts";
import type { UpkeepParts } from "./build-upkeep.ts";
import { type MemberOptions, requestTimeoutMs } from "./member-options.ts";
import type { PartList } from "./part-list.ts";

export type SpaceParts = ReturnType<typeof buildSpace>;

export function buildSpace(
  options: MemberOptions,
  core: CoreParts,
  upkeep: UpkeepParts,
  parts: PartList,
) {
  const { clock, logger, followsEtcd = false } = options;
  const { limits, activeSinceMs, headers, memory, background, committer } = core;
  const { access, reads, proposer } = core;
  const { store, hub, lessor, membership, alarms } = core.state;
  const { database, memberId } = core.state.storage;
  const { compactor, autoCompactor } = upkeep;
  const timeoutMs = requestTimeoutMs(options);

  const quota = new QuotaGuard({
    store,
    database,
    alarms,
    proposer,
    logger,
    memberId,
    get quotaBytes() {
      return limits.quotaBytes;
    },
    get compactsWhenFull() {
      return limits.compactsWhenFull && !followsEtcd;
    },
  });
  const reclaimer = new SpaceReclaimer({
    store,
    database,
    committer,
    compactor,
    quota,
    memory,
    alarms,
    proposer,
    reads,
    background,
    hub,
    clock,
    logger,
    isConnectedPeer: (id) => id !== memberId && !Number.isNaN(activeSinceMs(id)),
    isInMemory: options.isInMemory === true,
    timeoutMs,
  });
  parts.add(reclaimer);
  const prefixQuotas = new PrefixQuotaGuard({
    quotas: membership.prefixQuotas,
    store,
    access,
    leases: lessor,
    background,
    clock,
  });
  parts.add(prefixQuotas);
  const memberQuotas = new MemberPrefixQuotas({ guard: prefixQuotas, reads, proposer, headers });
  const space = new SpaceUsage({
    store,
    background,
    clock,
    inUseBytes: () => database.inUseBytes(),
  });
  const spaceWatch = new SpaceWatch({
    database,
    quota,
    alarms,
    store,
    hasRetention: () => autoCompactor.isEnabled(),
    space,
    clock,
    logger,
    memberId,
    get disarms() {
      return limits.autoDisarm;
    },
  });
  parts.add(spaceWatch);

  return { quota, reclaimer, prefixQuotas, memberQuotas, space, spaceWatch };
}
