/** Collects a member's current numbers for /metrics. */
import { ALARM_NAMES, type MemberSample } from "../../api/index.ts";
import { quoteIfBinary } from "../../base/go-quote.ts";
import { ETCD_VERSION } from "../../base/version.ts";
import type { BuiltParts } from "./build-services.ts";
import { type MemberOptions, requestTimeoutMs } from "./member-options.ts";

export function sampleOf(options: MemberOptions, parts: BuiltParts): MemberSample {
  const { store, storage, alarms, auth, membership, stateMachine, node } = parts.state;
  const { features } = options;
  const { counters } = stateMachine;
  const diskFreeBytes = parts.freeSpace.leastBytes();
  const watch = parts.services.watch.statistics();
  const { isStalled, isLagging } = parts.serving.condition();
  const failsWrites = parts.progress.meter.report().stalledMs >= requestTimeoutMs(options);
  const witness = parts.witness?.view().state ?? "inactive";
  return {
    memberId: storage.memberId,
    serverVersion: ETCD_VERSION,
    clusterVersion: membership.clusterVersion().split(".").slice(0, 2).join("."),
    hasLeader: node.leader() !== 0n,
    isLeader: node.isLeader(),
    isLearner: membership.member(storage.memberId)?.isLearner ?? false,
    leaderChangesTotal: node.leaderChanges,
    proposalsCommittedIndex: node.commit(),
    proposalsAppliedIndex: stateMachine.appliedIndex(),
    proposalsPending: parts.queue.size,
    proposalsFailedTotal: parts.queue.failedCount,
    readIndexesFailedTotal: parts.reads.failedCount,
    slowReadIndexesTotal: parts.reads.slowCount,
    slowApplyTotal: parts.applyObserver.slowCount,
    heartbeatSendFailuresTotal: parts.loop.lateHeartbeats,
    isBehind: isStalled,
    failsWrites,
    isImpaired: isLagging || failsWrites,
    voterCount: parts.node.raft.configuration.voters.length,
    isWitnessReady: witness === "inactive" ? undefined : witness === "ready",
    tickDelayMs: parts.loop.tickDelayMs(),
    snapshotAppliesInProgress: parts.loop.installing,
    snapshotTransfers: parts.snapshotSender.sample(),
    diskStallsTotal: parts.fitness.syncStallCount,
    diskStalledSeconds: parts.loop.diskStalledMs() / 1000,
    diskFreeBytes: Number.isFinite(diskFreeBytes) ? diskFreeBytes : undefined,
    diskNeededBytes: Number.isFinite(diskFreeBytes) ? parts.freeSpace.neededBytes() : undefined,
    corruption: parts.corruption.report(),
    divergedIds: parts.divergence.records.peers(),
    databaseRepairsTotal: (options.repairCount ?? 0) + parts.scrubber.metaRepairs,
    scrub: parts.scrubber,
    quotaBytes: parts.limits.quotaBytes,
    reclaimableBytes: parts.account.reclaimableBytes(),
    space: parts.account.use(),
    isDiskFull: parts.disks.fullReason() !== null,
    disks: parts.disks.sample(),
    held: parts.diskRelief.held(),
    compactionsWhenFullTotal: parts.reclaimer.compactionCount,
    compactedWhenFullSeconds: parts.reclaimer.compactedSeconds,
    memoryLimitBytes: parts.memory.limitBytes,
    isMemoryFull: parts.memory.isFull(),
    memoryRefusalsTotal: parts.memory.refusedCount,
    prefixQuotas: parts.prefixQuotas.uses().map((use) => ({
      prefix: quoteIfBinary(use.prefix),
      limitBytes: use.limit_bytes,
      usedBytes: use.usedBytes,
      refusedTotal: use.refused,
    })),
    alarms: alarms.list().map(({ memberId, type }) => ({
      memberId,
      type: ALARM_NAMES.get(type) ?? String(type),
    })),
    features,
    databaseFileBytes: storage.database.sizeBytes(),
    databaseBytesInUse: storage.database.inUseBytes(),
    openReadTransactions: storage.database.openReadTransactions(),
    walWrittenBytes: storage.wal.statistics().writtenBytes,
    rangesTotal: counters.ranges,
    putsTotal: counters.puts,
    deletesTotal: counters.deletes,
    txnsTotal: counters.txns,
    putBytesTotal: counters.putBytes,
    keys: store.keyCount(),
    currentRevision: store.revision(),
    compactRevision: store.compactRevision(),
    compactedKeysTotal: parts.compactor.removedRows,
    lastCompactionSeconds: parts.compactor.finishedSeconds,
    eventsTotal: watch.eventsTotal,
    pendingEvents: watch.pendingEvents,
    watchers: watch.watchers,
    slowWatchers: watch.slowWatchers,
    watchStreams: watch.streams,
    authRevision: auth.revision(),
    leasesGrantedTotal: counters.leasesGranted,
    leasesRenewedTotal: parts.services.lease.renewedCount,
    leasesRevokedTotal: counters.leasesRevoked,
    leasesExpiredTotal: parts.leaseExpiry.expiredCount + counters.deadlinesPassed,
  };
}
