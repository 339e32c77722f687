/**
 * Builds one service for each of etcd's, and what stands before them: permissions, the audit log and
 * the usage pages.
 */

import {
  GRPC_OVERHEAD_BYTES,
  type MethodHandler,
  type MethodRow,
  type SettingsService,
} from "../../api/index.ts";
import { AuditLog } from "../audit/audit-log.ts";
import { MemberAuth } from "../auth/member-auth.ts";
import { Passwords } from "../auth/passwords.ts";
import { MemberHistory } from "../kv/member-history.ts";
import { MemberKv } from "../kv/member-kv.ts";
import { RESPONSE_BYTES_MAX, ResponseReader } from "../kv/response-reader.ts";
import { LeaseIdSource } from "../lease/lease-id-source.ts";
import { MemberLeases } from "../lease/member-leases.ts";
import { MemberHealth } from "../maintenance/member-health.ts";
import { MemberMaintenance } from "../maintenance/member-maintenance.ts";
import { FIXED_SETTINGS, MemberSettings } from "../maintenance/member-settings.ts";
import { ClusterManager } from "../membership/cluster-manager.ts";
import { countedPromotions } from "../membership/counted-promotions.ts";
import { MemberCluster } from "../membership/member-cluster.ts";
import { LogMembershipProposer } from "../membership/membership-proposer.ts";
import { ReconfigurationGuard } from "../membership/reconfiguration-guard.ts";
import { wrapServices } from "../methods/wrap-services.ts";
import { MemberPrefixQuotas } from "../quotas/member-prefix-quotas.ts";
import { PrefixQuotaGuard } from "../quotas/prefix-quota-guard.ts";
import { QuotaGuard } from "../quotas/quota-guard.ts";
import { RewriteGuard } from "../quotas/rewrite-guard.ts";
import { SpaceReclaimer } from "../quotas/space-reclaimer.ts";
import { MemberElections } from "../recipes/member-elections.ts";
import { MemberLocks } from "../recipes/member-locks.ts";
import { type HandOverParts, transferTo } from "../replication/hand-over.ts";
import { CallGate } from "../requests/call-gate.ts";
import { isBlank, ServingState } from "../requests/serving-state.ts";
import { CallUsage } from "../usage/call-usage.ts";
import { LoadHistory } from "../usage/load-history.ts";
import { MemberUsage } from "../usage/member-usage.ts";
import { SpaceUsage } from "../usage/space-usage.ts";
import { SpaceWatch } from "../usage/space-watch.ts";
import { MemberWatches } from "../watch/member-watches.ts";
import { WATCHERS_PER_STREAM_MAX } from "../watch/watch-limits.ts";
import { WatchTimes } from "../watch/watch-times.ts";
import type { CoreParts } from "./build-core.ts";
import type { UpkeepParts } from "./build-upkeep.ts";
import { type MemberOptions, requestTimeoutMs } from "./member-options.ts";
import type { PartList } from "./part-list.ts";

/** All parts of a member. */
export type BuiltParts = CoreParts & UpkeepParts & ReturnType<typeof buildServices>;

export function buildServices(
  options: MemberOptions,
  core: CoreParts,
  upkeep: UpkeepParts,
  parts: PartList,
) {
  const { clock, logger, random, transport, electionTimeoutMs } = options;
  const { followsEtcd = false } = options;
  const { store, times, hub, lessor, membership, alarms, auth, tokens } = core.state;
  const { stateMachine, node, instruments } = core.state;
  const { database, memberId } = core.state.storage;
  const { raft } = node;
  const {
    limits,
    activeSinceMs,
    wake,
    headers,
    memory,
    background,
    committer,
    peerRequests,
    access,
    queue,
    reads,
    applier,
    loop,
    proposer,
  } = core;
  const timeoutMs = requestTimeoutMs(options);
  const { compactor, autoCompactor, leaseExpiry } = upkeep;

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
  const settings = new MemberSettings({
    autoCompactor,
    reader: options.settings ?? FIXED_SETTINGS,
    settings: membership.settings,
    isSelfManaged: options.isSelfManaged === true,
    reads,
    proposer,
    headers,
    logger,
    apply: ({ retention, logLevel: _, ...changed }) => {
      Object.assign(limits, changed);
      autoCompactor.setRetention(retention);
    },
  });
  parts.add(settings);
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
  const errorOf = (error: unknown) => core.corruption.errorOf(error);
  const reader = new ResponseReader({
    errorOf,
    store,
    leases: lessor,
    database,
    background,
    headers,
    memory,
    access,
    responseBytesMax: Math.min(options.responseBytesMax || RESPONSE_BYTES_MAX, RESPONSE_BYTES_MAX),
  });
  const kv = new MemberKv({
    errorOf,
    store,
    background,
    reader,
    reads,
    proposer,
    headers,
    quota,
    reclaimer,
    prefixQuotas,
    rewrites: new RewriteGuard({ store, quota, memory, access, leases: lessor }),
    memory,
    compactor,
    counters: stateMachine.counters,
    access,
    leases: lessor,
    deadlines: core.deadlines,
    get txnOperationsMax() {
      return limits.txnOperationsMax;
    },
    get requestBytesMax() {
      return limits.requestBytesMax;
    },
  });
  const watch = new MemberWatches({
    hub,
    clock,
    random,
    background,
    headers,
    access,
    memory,
    times: new WatchTimes(instruments, clock),
    limits: {
      progressNotifyIntervalMs: options.progressIntervalMs,
      get fragmentBytesMax() {
        return limits.requestBytesMax + GRPC_OVERHEAD_BYTES;
      },
      get streamQueueBytesMax() {
        return memory.shares.watchQueueBytes;
      },
      watchersPerStreamMax: WATCHERS_PER_STREAM_MAX,
    },
  });
  parts.add(watch);
  auth.onNarrowed((userNames) => watch.review(userNames));
  const lease = new MemberLeases({
    lessor,
    store,
    clock,
    proposer,
    reads,
    headers,
    quota,
    reclaimer,
    memory,
    transport,
    electionTimeoutMs,
    access,
    background,
    leaseIds: new LeaseIdSource(memberId, clock),
    node,
    expiry: leaseExpiry,
    deadlines: core.deadlines,
    timeoutMs,
  });
  parts.add(lease);
  lease.registerPeerRequests(peerRequests);
  const guard = new ReconfigurationGuard({
    memberId,
    membership,
    clock,
    logger,
    isStrict: options.strictReconfigCheck,
    activeSinceMs,
  });
  const logMembershipProposer = new LogMembershipProposer({
    queue,
    transport,
    peerRequests,
    guard,
    clock,
    get learnersMax() {
      return limits.learnersMax;
    },
    raft: {
      memberId,
      isLeader: () => node.isLeader(),
      leader: () => node.leader(),
      proposeMembershipChange: (change, data) => raft.proposeMembershipChange(change, data),
      matchOf: (member) => raft.matchOf(member),
    },
    wake,
    timeoutMs,
  });
  const membershipProposer = countedPromotions(logMembershipProposer, instruments);
  const cluster = new MemberCluster({
    proposer: membershipProposer,
    membership,
    fence: core.fence,
    guard,
    memory,
    reads,
    headers,
    clock,
    logger,
    newDigest: options.newDigest,
    memberId,
  });
  const handOver: HandOverParts = {
    node,
    transport,
    clock,
    logger,
    timeoutMs,
    wake,
  };
  const manager =
    options.isSelfManaged === true
      ? new ClusterManager({
          ...handOver,
          membership,
          proposer,
          reads,
          peerRequests,
          electionTimeoutMs,
        })
      : null;
  if (manager !== null) parts.add(manager);
  const maintenance = new MemberMaintenance({
    divergence: core.divergence,
    corruption: core.corruption,
    defragmenter: upkeep.defragmenter,
    moveLeadership: (target, done) => transferTo(handOver, target, done),
    reads,
    node,
    store,
    stateMachine,
    alarms,
    membership,
    proposer,
    headers,
    quota,
    memberId,
    expiries: options.expiries ?? (() => []),
    database,
    instruments,
    background,
    committer,
    newDigest: options.newDigest,
    clock,
    logger,
  });
  const memberAuth = new MemberAuth({
    corruption: core.corruption,
    auth,
    access,
    background,
    passwords: new Passwords({
      hasher: options.auth.hasher,
      newDigest: options.newDigest,
      random,
      clock,
      cost: options.auth.bcryptCost,
    }),
    tokens,
    memory,
    proposer,
    reads,
    headers,
    store,
  });
  const awaitsRestore = (): boolean => options.awaitsRestore === true && isBlank(store, membership);
  const serving = new ServingState({
    fence: core.fence,
    corruption: core.corruption,
    divergence: core.divergence,
    awaitsRestore,
  });
  const health = new MemberHealth({
    serving,
    corruption: core.corruption,
    node,
    alarms,
    membership,
    reads,
    memberId,
    memory,
    stalledDiskMs: () => {
      const stalledMs = loop.diskStalledMs();
      return stalledMs < electionTimeoutMs ? 0 : stalledMs;
    },
  });
  const recipeParts = {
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
    history: new MemberHistory({
      store,
      times,
      reads,
      access,
      headers,
      clusterClock: core.clusterClock,
      background,
      archive: options.archive,
      instruments,
    }),
    health,
  };
  const isLearner = () => raft.configuration.learners.includes(memberId);
  const gate = new CallGate({
    serving,
    corruption: core.corruption,
    node,
    clock,
    electionTimeoutMs,
    clientRequests: instruments.clientRequests,
    access,
    // A member that follows an etcd cluster counts as a learner even after a promotion, so that it
    // never writes to etcd's log.
    isLearner: () => followsEtcd || isLearner(),
    followsEtcd,
  });
  parts.add(gate);
  core.corruption.onCorruption((error) => gate.failLongCalls(error));
  core.divergence.onRejection((error) => gate.failLongCalls(error));
  const auditLog =
    options.audit === null
      ? null
      : new AuditLog({
          options: options.audit,
          access,
          clock,
          logger,
          replyMs: applier.replyMs,
        });
  const audit = (row: MethodRow, handler: MethodHandler) =>
    auditLog === null ? handler : auditLog.audit(row, handler);
  // Locks and elections can write keys, even those of other clients, so their writes are audited.
  const ownServices = wrapServices(services, audit);
  const calls = new CallUsage({ access, clock });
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
  const load = new LoadHistory(instruments, clock);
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
    spaceWatch,
    prefixQuotas,
    membershipProposer,
    handOver,
    manager,
    services,
    isLearner,
    awaitsRestore,
    gate,
    auditLog,
    load,
    usage,
    /** Services for use by edges, with permission checks and audit lines. */
    api: wrapServices(services, (row, handler) =>
      calls.count(row, audit(row, gate.guard(row, handler))),
    ),
  };
}
