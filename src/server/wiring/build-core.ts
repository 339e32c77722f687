/**
 * Builds the replicated state of a member, the loop that drives raft, and the way into the log. A part is
 * made after the parts that it needs, and calls later parts through functions.
 */

import { AlarmType, errStopped } from "../../api/index.ts";
import { Background, type Pacing } from "../../io/index.ts";
import type { MembershipChange, SnapshotMetadata } from "../../raft/index.ts";
import { Access } from "../access/access.ts";
import { DatabaseCommitter } from "../background/database-committer.ts";
import { CorruptionGuard } from "../corruption/corruption-guard.ts";
import { DivergenceRecords } from "../corruption/divergence-records.ts";
import { DivergenceWatch } from "../corruption/divergence-watch.ts";
import { repairPeers } from "../corruption/repair-peers.ts";
import { Deadlines } from "../lease/deadlines.ts";
import type { ChangingLimits } from "../maintenance/member-settings.ts";
import { deletionBytes } from "../memory/deletion-bytes.ts";
import { MemoryGuard } from "../memory/memory-guard.ts";
import { ApplyObserver } from "../replication/apply-observer.ts";
import { warnOfLateHeartbeat } from "../replication/delay-warnings.ts";
import { DiskWatch } from "../replication/disk-watch.ts";
import { EntryApplier } from "../replication/entry-applier.ts";
import { Fence } from "../replication/fence.ts";
import { LeaderWatch } from "../replication/leader-watch.ts";
import { LeaseTrust } from "../replication/lease-trust.ts";
import { LogBacklog } from "../replication/log-backlog.ts";
import type { LogReader } from "../replication/log-readers.ts";
import { RaftLoop } from "../replication/raft-loop.ts";
import { Reads } from "../replication/reads.ts";
import { ClusterClock } from "../requests/cluster-clock.ts";
import { ForwardedCommands } from "../requests/forwarded-commands.ts";
import { HeaderFactory } from "../requests/header-factory.ts";
import { IdempotencyKeys } from "../requests/idempotency-keys.ts";
import { KnownCommands } from "../requests/known-commands.ts";
import { OrphanedProposals } from "../requests/orphaned-proposals.ts";
import { PeerRequests } from "../requests/peer-requests.ts";
import { ProposalQueue } from "../requests/proposal-queue.ts";
import { originOf, Proposer } from "../requests/proposer.ts";
import { RequestTimes } from "../requests/request-times.ts";
import { SecondMarks } from "../requests/second-marks.ts";
import { SlowCalls } from "../requests/slow-calls.ts";
import { neverProposed, timeoutError } from "../requests/timeout-error.ts";
import { RestoreApplier } from "../restore/restore-applier.ts";
import { RestoreImages } from "../restore/restore-images.ts";
import { ReceivedSnapshots } from "../snapshots/received-snapshots.ts";
import { SnapshotReceiver } from "../snapshots/snapshot-receiver.ts";
import { SnapshotSender } from "../snapshots/snapshot-sender.ts";
import { StateReplacement } from "../snapshots/state-replacement.ts";
import { type MemberOptions, requestTimeoutMs } from "./member-options.ts";
import { openState } from "./member-state.ts";
import type { PartList } from "./part-list.ts";

/** Heartbeat intervals for which proposals that were sent to a dead leader wait for the next one. */
const ORPHAN_WAIT_HEARTBEATS = 2;

/** Events of a running member. Its parts report them, and `member.ts` decides what follows. */
export interface MemberEvents {
  /** Entries were applied to the state machine. */
  applied(): void;
  /** The database is on disk up to this entry. */
  durable(index: number, term: number): void;
  /** A membership entry was applied. `change` is null if the entry changed nothing. */
  membershipEntry(index: number, change: MembershipChange | null): void;
  /** A received snapshot must become the state. The log names it already. */
  snapshotReceived(metadata: SnapshotMetadata, done: () => void): void;
}

/** Parts that every other part builds on. */
export type CoreParts = ReturnType<typeof buildCore>;

export function buildCore(options: MemberOptions, events: MemberEvents, parts: PartList) {
  const { clock, logger, random, disk, transport, electionTimeoutMs } = options;

  // First the state on disk, which every other part builds on.
  const state = openState(options, {
    commandBefore: (term): Uint8Array | null => secondMarks.next(term),
    prerequisiteOf: (term, command): Uint8Array | null => deadlines.expiryBefore(term, command),
  });
  const { storage, store, hub, lessor, membership, alarms, auth, tokens } = state;
  const { stateMachine, node, instruments } = state;
  const { database, wal, memberId, clusterId } = storage;
  const { raft } = node;
  parts.add({ stop: () => transport.stop() });
  if (tokens.shared !== null) parts.add(tokens.shared);
  const timeoutMs = requestTimeoutMs(options);
  // Parts read these limits at each use, because the cluster's settings can change them while the
  // member runs.
  const limits: ChangingLimits = {
    quotaBytes: options.quotaBytes,
    txnOperationsMax: options.txnOperationsMax,
    requestBytesMax: options.requestBytesMax,
    learnersMax: options.learnersMax,
    slowApplyMs: options.slowApplyMs,
    compactsWhenFull: options.compactsWhenFull === true,
    autoDisarm: options.autoDisarm === true,
  };
  const appliedIndex = () => stateMachine.appliedIndex();
  const activeSinceMs = (member: bigint) => transport.activeSinceMs(member);
  const wake = () => loop.wake();
  const headers = new HeaderFactory(
    clusterId,
    memberId,
    () => node.term(),
    () => node.leader(),
  );
  const { memoryLimitBytes: limitBytes, readMemoryLimit: readLimit } = options;
  const isInMemory = options.isInMemory === true;
  const memory = new MemoryGuard({
    limitBytes,
    readLimit,
    memory: options.memory,
    deletionBytes: () => deletionBytes(store, isInMemory),
    isInMemory,
    clock,
    logger,
  });
  parts.add(memory);
  memory.onShares(({ recordCacheBytes, pageCachePart }) => {
    store.limitRecordCache(recordCacheBytes);
    database.scalePageCache(pageCachePart);
  });
  const background = new Background(clock, (units) => memory.noteSlice(units));
  parts.add(background);
  if (options.isInMemory !== true) node.storage.loading = { background, onLoaded: wake };
  let isApplying = false;
  const corruption = new CorruptionGuard({
    database,
    clock,
    logger,
    node,
    hasSource: (): boolean =>
      fence.owner !== null || repairPeers(membership.members(), memberId).length > 0,
    isApplying: () => isApplying,
  });
  background.onError = (error) => corruption.contain(error);
  const committer: DatabaseCommitter = new DatabaseCommitter(database, clock, instruments, {
    intervalMs: options.batchIntervalMs,
    smallBatchGapMs: options.smallBatchGapMs,
    writesMax: options.batchWritesMax,
    onDurable: events.durable,
    needsSpill: () => stateMachine.needsSpill(),
    onSpilled: () => loop.applyMore(),
  });
  memory.onShares(({ batchBytes }) => {
    committer.bytesMax = batchBytes;
  });
  parts.add(committer);
  const peerRequests = new PeerRequests();
  const divergence = new DivergenceWatch({
    chain: stateMachine.chain,
    records: new DivergenceRecords(disk, options.dataDirectory),
    membership,
    memberId,
    transport,
    peerRequests,
    clock,
    logger,
  });
  parts.add(divergence);

  const access = new Access({
    auth,
    tokens,
    catchUp: (done): void => reads.wait(done),
    trustsCertificateNames: options.auth.trustsCertificateNames,
  });

  // Access to the log: pending proposals and reads, and the error when one of them times out.
  const timeoutErrorSince = (sinceMs: number) => {
    const { voters, learners } = raft.configuration;
    return timeoutError(sinceMs, {
      memberId,
      leader: node.leader(),
      leaderSinceMs: node.leaderSinceMs,
      electionTimeoutMs,
      members: [...voters, ...learners],
      activeSinceMs,
    });
  };
  const queue = new ProposalQueue(
    clock,
    random,
    timeoutMs,
    (sinceMs) => neverProposed(sinceMs, node.leaderlessSinceMs) ?? timeoutErrorSince(sinceMs),
  );
  parts.add({ stop: () => queue.failAll(errStopped) });
  corruption.onCorruption((error) => queue.failAll(error));
  const orphans = new OrphanedProposals({
    node,
    queue,
    clock,
    unsent: () => loop.unsentProposals(),
    database,
    waitMs: ORPHAN_WAIT_HEARTBEATS * options.heartbeatIntervalMs,
  });
  parts.add(orphans);
  const fence = new Fence();
  const reads = new Reads({
    logger,
    fence,
    errorOf: (error) => corruption.errorOf(error),
    corruption,
    isDelayed: (ageMs): boolean => deadlines.delaysRead(ageMs),
    node,
    clock,
    timeoutMs,
    timeoutError: timeoutErrorSince,
    wake,
    catchUp: options.readMode === "lease" ? () => loop.catchUp() : null,
  });
  parts.add({ stop: () => reads.stop() });
  corruption.onCorruption(() => reads.onApplied(node.appliedIndex()));

  // Snapshots of the database, sent to and received from other members.
  const receivedSnapshots = new ReceivedSnapshots(disk, storage.snapshotDirectory);
  const snapshotSender = new SnapshotSender({
    database,
    transport,
    clock,
    commit: (done) => committer.commit(done),
    report: (member, arrived) => {
      raft.reportSnapshot(member, arrived);
      wake();
    },
  });
  parts.add(snapshotSender);
  const logReaders: LogReader[] = [snapshotSender];
  const snapshotReceiver = new SnapshotReceiver({
    files: receivedSnapshots,
    wal,
    background,
    clock,
    logger,
    instruments,
    staging: options,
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
    resume: () => loop.applyMore(),
    reply: (requestId, kind, reply, origin) =>
      proposer.deliver(origin, requestId, reply, kind, clock.monotonicMs()),
    contain: (error) => corruption.contain(error),
    onDiskFailure: options.onDiskFailure,
  });
  parts.add(restoreApplier);

  // The loop that drives raft: it sends, writes, applies and answers.
  const diskWatch = new DiskWatch(logger, electionTimeoutMs);
  const leaderWatch = new LeaderWatch({ node, transport, clock, logger, electionTimeoutMs });
  const applyObserver = new ApplyObserver({ instruments, logger, limits });
  const times = new RequestTimes(instruments);
  const slowCalls = new SlowCalls({
    times,
    clock,
    logger,
    applyObserver,
    replyMs: () => applier.replyMs(),
    limits,
    slowCallMs: options.slowCallMs,
  });
  const applier: EntryApplier = new EntryApplier({
    stateMachine,
    clock,
    observe: applyObserver.observe,
    reply: (requestId, kind, reply, origin) =>
      proposer.deliver(origin, requestId, reply, kind, applier.replyMs() ?? clock.monotonicMs()),
    onMembership: events.membershipEntry,
  });
  const leaseTrust =
    options.readMode === "lease"
      ? new LeaseTrust({ node, transport, clock, logger, patienceMs: electionTimeoutMs })
      : null;
  const loop: RaftLoop = new RaftLoop({
    clock,
    background,
    node,
    wal,
    transport,
    reads,
    backlog: new LogBacklog({
      node,
      memoryLimitBytes: () => memory.limitBytes,
      commit: (done) => committer.commit(done),
    }),
    forwarded: new ForwardedCommands({ queue, origin: originOf(memberId), database }),
    tickIntervalMs: options.heartbeatIntervalMs,
    leaseTrust,
    proposalTimeoutMs: timeoutMs,
    apply: (entry, nowMs) => {
      // An error leaves this set, because the entry may then be half applied.
      isApplying = true;
      const restore = stateMachine.restoreAt(entry);
      const isDone =
        restore === null ? applier.apply(entry, nowMs) : restoreApplier.apply(entry, restore);
      isApplying = false;
      return isDone;
    },
    applyLimit: () =>
      committer.hasRoom() && corruption.cause === null && !restoreApplier.isWaiting
        ? fence.applyLimit()
        : 0,
    onTurn: () => memory.note(),
    onLateHeartbeat: (gapMs) => {
      const { configuration } = node.raft;
      const intervalMs = options.heartbeatIntervalMs;
      warnOfLateHeartbeat(logger, { memberId: node.memberId, configuration, intervalMs }, gapMs);
    },
    onTick: () => {
      diskWatch.note(loop.diskStalledMs());
      leaderWatch.note();
    },
    onApplied: () => {
      memory.note();
      orphans.onApplied();
      events.applied();
    },
    onPaused: () => committer.spillIfNeeded(),
    sendSnapshot: (message) => snapshotSender.send(message),
    installSnapshot: events.snapshotReceived,
  });
  parts.add(loop);
  const knownCommands = new KnownCommands({
    transport,
    peerRequests,
    members: () => membership.members(),
    neededCommand: () => membership.neededRelease.get().newestCommand,
    memberId,
    timeoutMs,
  });
  const idempotencyKeys = new IdempotencyKeys({
    records: state.idempotency,
    knownCommands,
    newDigest: options.newDigest,
  });
  const proposer: Proposer = new Proposer({
    node,
    loop,
    stateMachine,
    queue,
    headers,
    get requestBytesMax() {
      return limits.requestBytesMax;
    },
    prefersRevocations: options.prefersRevocations === true,
    knownCommands,
    idempotencyKeys,
    prepareExpiringWrite: (waiter, propose) => deadlines.prepareWrite(waiter, propose),
    identify: (context) => access.identify(context),
    memory,
    applyingSinceMs: applier.replyingSinceMs,
    times,
  });
  parts.add(proposer);
  const clusterClock = new ClusterClock({
    clock,
    transport,
    peerRequests,
    memberId,
    voters: () => raft.configuration.voters,
    timeoutMs: electionTimeoutMs,
    onSample: () => reads.onApplied(node.appliedIndex()),
  });
  parts.add(clusterClock);
  const secondMarks: SecondMarks = new SecondMarks({
    clusterClock,
    node,
    times: state.times,
    knownCommands,
    corruption,
  });
  const deadlines: Deadlines = new Deadlines({
    lessor,
    clock,
    clusterClock,
    node,
    proposer,
    knownCommands,
    timeoutMs,
    isSuspended: () => alarms.isActive(AlarmType.CORRUPT),
  });
  parts.add(deadlines);

  return {
    state,
    limits,
    appliedIndex,
    activeSinceMs,
    wake,
    headers,
    memory,
    background,
    corruption,
    divergence,
    committer,
    peerRequests,
    access,
    queue,
    orphans,
    reads,
    snapshotSender,
    logReaders,
    fence,
    snapshotReceiver,
    stateReplacement,
    pacing,
    restoreImages,
    restoreApplier,
    knownCommands,
    idempotencyKeys,
    diskWatch,
    applyObserver,
    slowCalls,
    applier,
    loop,
    proposer,
    clusterClock,
    deadlines,
    node,
  };
}
