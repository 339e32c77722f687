/**
 * Builds the background work of a member: keeping log and database small, expiring leases and comparing
 * data with other members. Changes of the state go through the log like those of clients.
 */

import { ETCD_VERSION } from "../../base/version.ts";
import { availableMemoryBytes } from "../../io/index.ts";
import { configurationOf } from "../../storage/index.ts";
import { CorruptionChecker } from "../corruption/corruption-checker.ts";
import { MemberHashes } from "../corruption/member-hashes.ts";
import { RepairSource } from "../corruption/repair-source.ts";
import { Scrubber } from "../corruption/scrubber.ts";
import { LeaseExpiry } from "../lease/lease-expiry.ts";
import { AutoCompactor } from "../maintenance/auto-compactor.ts";
import { Checkpointer } from "../maintenance/checkpointer.ts";
import { Compactor } from "../maintenance/compactor.ts";
import { Defragmenter } from "../maintenance/defragmenter.ts";
import { DowngradeMonitor } from "../maintenance/downgrade-monitor.ts";
import { LogTrimmer } from "../maintenance/log-trimmer.ts";
import { StoreShrinker } from "../maintenance/store-shrinker.ts";
import { VersionLog } from "../membership/cluster-version.ts";
import { memoryLogShare } from "../memory/memory-shares.ts";
import type { CoreParts } from "./build-core.ts";
import { type MemberOptions, requestTimeoutMs } from "./member-options.ts";
import { checkpointPath } from "./member-state.ts";
import type { PartList } from "./part-list.ts";

export type UpkeepParts = ReturnType<typeof buildUpkeep>;

export function buildUpkeep(options: MemberOptions, core: CoreParts, parts: PartList) {
  const { clock, logger, disk, transport, electionTimeoutMs } = options;
  const { storage, store, lessor, membership, alarms, stateMachine, node, instruments } =
    core.state;
  const { database, wal, memberId, clusterId } = core.state.storage;
  const { appliedIndex, background, committer, peerRequests, reads, proposer } = core;
  const isInMemory = options.isInMemory === true;

  const logTrimmer = new LogTrimmer({
    disk,
    instruments,
    wal,
    database,
    committer,
    clock,
    logger,
    appliedIndex,
    freeBytes: () => core.freeSpace.leastBytes(),
    hasPeers: () => membership.count() > 1,
    get logReaders() {
      return [...core.logReaders, node.storage];
    },
    applied: () => ({
      index: stateMachine.appliedIndex(),
      term: stateMachine.appliedTerm(),
      memberId,
      clusterId,
      configuration: configurationOf(membership.members()),
    }),
    databasePath: storage.databasePath,
    snapshotDirectory: storage.snapshotDirectory,
    snapshotIndex: storage.snapshotIndex,
    // A log in memory serves no restart, and followers catch up from the entries that raft keeps.
    limits: isInMemory
      ? {
          ...options,
          catchupEntries: 0,
          isCatchupAutomatic: false,
          bytesMax: memoryLogShare(availableMemoryBytes(options.memory, options.memoryLimitBytes)),
        }
      : options,
  });
  parts.add(logTrimmer);
  const defragmenter = new Defragmenter({
    database,
    background,
    committer,
    clock,
    logger,
    instruments,
    shrinkLog: (done) => logTrimmer.shrink(done),
    onShrunk: (bytes) => {
      if (isInMemory) core.memory.noteReleased(bytes);
    },
  });
  const shrinker = options.keepsFilesSmall
    ? new StoreShrinker({ database, store, wal, defragmenter, memory: core.memory, clock, disk })
    : null;
  if (shrinker !== null) parts.add(shrinker);
  const compactor = new Compactor({
    store,
    background,
    committer,
    database,
    clock,
    logger,
    instruments,
    pace: options.compactionPace,
    limits: core.limits,
    memory: core.memory,
    onFinished: () => {
      if (isInMemory) defragmenter.reclaim();
      shrinker?.onApplied();
    },
  });
  parts.add({ start: () => compactor.wake(), onApplied: () => compactor.wake() });
  const checkpointer = new Checkpointer({
    store,
    background,
    committer,
    clock,
    logger,
    disk,
    path: checkpointPath(storage),
  });
  // A checkpoint only speeds up a restart.
  if (isInMemory) checkpointer.end();
  // The checkpointer is stopped after the last commit.
  parts.add({ onApplied: () => checkpointer.onApplied() });
  const autoCompactor = new AutoCompactor(
    {
      store,
      times: core.state.times,
      proposer,
      node,
      clock,
      clusterClock: core.clusterClock,
      logger,
      awaitsWatchers: options.awaitsWatchers && !core.state.storage.isNew,
      pendingHistoryMs: options.pendingHistoryMs,
    },
    options.retention,
  );
  parts.add(autoCompactor);
  const leaseExpiry = new LeaseExpiry({
    lessor,
    proposer,
    clock,
    node,
    background,
    isAuthOn: () => core.access.isOn(),
    // A single member with --archive-sync may lose the entries that its archive does not have yet.
    grantLimit: () => (core.state.membership.count() < 2 ? core.fence.applyLimit() : Infinity),
    checkpoints: options.leaseCheckpoints,
    appliedIndex,
    electionTimeoutMs,
  });
  parts.add(leaseExpiry);
  parts.add({ onApplied: () => leaseExpiry.wake() });
  const hashes = new MemberHashes({
    requestTimeoutMs: requestTimeoutMs(options),
    store,
    committer,
    background,
    transport,
    clock,
    memberId,
    membership,
    peerRequests,
  });
  const corruptionChecker = new CorruptionChecker(
    { hashes, store, proposer, reads, clock, logger, memberId, node, alarms },
    options.corruptionChecks,
  );
  parts.add(corruptionChecker);
  const intervalMs = options.scrubIntervalMs ?? 0;
  const scrubber = new Scrubber({
    disk,
    databasePath: storage.databasePath,
    database,
    wal,
    committer,
    background,
    clock,
    logger,
    intervalMs,
  });
  parts.add(scrubber);
  parts.add(
    new RepairSource({
      onRepair: (member) => node.raft.reportRepair(member),
      database,
      committer,
      corruption: core.corruption,
      membership,
      alarms,
      memberId,
      peerRequests,
      background,
      clock,
      logger,
    }),
  );
  const ids = { "cluster-id": core.state.storage.clusterId, "local-member-id": memberId };
  parts.add(new VersionLog(membership, logger, ids));
  parts.add(
    new DowngradeMonitor({
      timeoutMs: requestTimeoutMs(options),
      node,
      membership,
      proposer,
      transport,
      peerRequests,
      clock,
      logger,
      memberId,
      version: ETCD_VERSION,
      intervalMs: options.downgradeCheckMs ?? 0,
    }),
  );

  return {
    logTrimmer,
    compactor,
    defragmenter,
    checkpointer,
    autoCompactor,
    leaseExpiry,
    hashes,
    corruptionChecker,
    scrubber,
  };
}
