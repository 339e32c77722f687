import { DISK_RESERVE_BYTES } from "../../base/disk-budget.ts";
import type { Pacing } from "../../io/index.ts";
import { ReceivedSnapshots } from "../../storage/index.ts";
import type { LogReader } from "../replication/log-readers.ts";
import { RestoreApplier } from "../restore/restore-applier.ts";
import { RestoreImages } from "../restore/restore-images.ts";
import { SnapshotReceiver } from "../snapshots/snapshot-receiver.ts";
import { SnapshotSender } from "../snapshots/snapshot-sender.ts";
import { StateReplacement } from "../snapshots/state-replacement.ts";
import type { StorageParts } from "./build-storage.ts";
import type { LaterParts } from "./core-links.ts";
import type { MemberOptions } from "./member-options.ts";
import type { PartList } from "./part-list.ts";

export type SnapshotParts = ReturnType<typeof buildSnapshots>;

export function buildSnapshots(
  options: MemberOptions,
  built: StorageParts,
  later: LaterParts,
  parts: PartList,
) {
  const { clock, logger, random, disk, transport } = options;
  const { node, memory, background, committer, corruption, wake } = built;
  const { storage, store, hub, lessor, membership, alarms, auth } = built.state;
  const { stateMachine, instruments } = built.state;
  const { database, wal } = storage;
  const { raft } = node;

  const receivedSnapshots = new ReceivedSnapshots(disk, storage.snapshotDirectory);
  const snapshotSender = new SnapshotSender({
    database,
    transport,
    clock,
    commit: (done) => committer.commit(done),
    reportIndex: (member, index) => raft.reportSnapshotIndex(member, index),
    report: (member, arrived) => {
      raft.reportSnapshot(member, arrived);
      wake();
    },
  });
  parts.add(snapshotSender);
  const logReaders: LogReader[] = [raft];
  const snapshotReceiver = new SnapshotReceiver({
    files: receivedSnapshots,
    wal,
    background,
    clock,
    logger,
    instruments,
    staging: {
      disk,
      walSegmentBytes: options.walSegmentBytes,
      // The leader fills its disk up to this reserve, and a follower with an equal disk must be able to catch up.
      spareBytesMax: DISK_RESERVE_BYTES,
      volume: built.freeSpace.database,
    },
    chain: stateMachine.chain,
    memory,
    hashSeed: () => random.uint32(),
    commitIndex: () => node.commit(),
    deliver: (message) => {
      raft.step(message);
      wake();
      return raft.pendingSnapshotIndex === message.snapshot.index;
    },
  });
  parts.add(snapshotReceiver);
  const stateReplacement = new StateReplacement({
    files: receivedSnapshots,
    databasePath: storage.databasePath,
    pageCacheBytes: options.pageCacheBytes,
    background,
    clock,
    logger,
    onDiskFailure: options.onDiskFailure,
    memory,
    onTooLarge: options.onSnapshotTooLarge,
    database,
    store,
    lessor,
    membership,
    alarms,
    auth,
    stateMachine,
    hub,
    hashSeed: () => random.uint32(),
  });
  parts.add(stateReplacement);

  // The images of restores, which replace the database at their log entries.
  const pacing: Pacing = { nextTurn: () => new Promise((resolve) => clock.soon(resolve)) };
  const restoreImages = new RestoreImages({
    disk,
    directory: storage.snapshotDirectory,
    pageCacheBytes: options.pageCacheBytes,
    pacing,
    memory,
    replacement: stateReplacement,
    onDiskFailure: options.onDiskFailure,
  });
  parts.add(restoreImages);
  const restoreApplier: RestoreApplier = new RestoreApplier({
    images: restoreImages,
    log: node.storage,
    replacement: stateReplacement,
    database,
    disk,
    databasePath: storage.databasePath,
    clock,
    logger,
    commit: (done) => committer.commit(done),
    resume: () => later.loop.applyMore(),
    reply: (requestId, kind, reply, origin) =>
      later.proposer.deliver(origin, requestId, reply, kind, clock.monotonicMs()),
    contain: (error) => corruption.contain(error),
    onDiskFailure: options.onDiskFailure,
  });
  parts.add(restoreApplier);

  return {
    snapshotSender,
    logReaders,
    snapshotReceiver,
    stateReplacement,
    pacing,
    restoreImages,
    restoreApplier,
  };
}
