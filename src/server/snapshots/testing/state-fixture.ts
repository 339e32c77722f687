/**
 * A member's state on its own disk, without raft. Tests of snapshots apply entries to it, and
 * receive and install snapshots as the raft loop does.
 */

import { budget } from "../../../base/budget.ts";
import { utf8Text } from "../../../base/bytes.ts";
import { Background, type Logger } from "../../../io/index.ts";
import type { FaultDisk } from "../../../io/testing/fault-disk.ts";
import { SimClock } from "../../../io/testing/sim-clock.ts";
import type { SnapshotMessage, SnapshotSource, SnapshotTransfer } from "../../../peer/index.ts";
import type { HardState, SnapshotMetadata } from "../../../raft/index.ts";
import type { LogEntry } from "../../../state/machine/index.ts";
import { ReceivedSnapshots } from "../../../storage/install/received-snapshots.ts";
import { testMemberOptions } from "../../testing/stand-ins.ts";
import { type MemberState, openFiles, openState } from "../../wiring/member-state.ts";
import { SnapshotReceiver } from "../snapshot-receiver.ts";
import { SnapshotSender } from "../snapshot-sender.ts";
import { StateReplacement } from "../state-replacement.ts";

const NOTHING = (): void => {};
const EVERYTHING = new Uint8Array([0]);
const CHUNK_BYTES = 5000;
const RESERVED_BYTES = 1 << 20;
/** Vote in the term in which a snapshot arrives. It must never be forgotten. */
export const VOTE = 9n;

export interface SentSnapshot {
  readonly message: SnapshotMessage;
  readonly bytes: Uint8Array;
}

export class StateFixture {
  readonly disk: FaultDisk;
  readonly clock = new SimClock();
  readonly logger: Logger;
  readonly background = new Background(this.clock);
  readonly state: MemberState;
  readonly files: ReceivedSnapshots;
  readonly receiver: SnapshotReceiver;
  readonly replacement: StateReplacement;
  hardState: HardState;
  /** Last index whose state the log holds durably. */
  durableIndex = 0;
  isMemoryExhausted = false;
  /** Hands a message to raft and returns whether raft accepts it. */
  deliver: (message: SnapshotMessage) => boolean = () => true;

  constructor(disk: FaultDisk) {
    this.disk = disk;
    const options = testMemberOptions(disk, this.clock, { pageCacheBytes: 1 << 16 });
    const { clock, background } = this;
    const state = openState(options, openFiles(options));
    this.state = state;
    this.hardState = state.storage.hardState;
    this.state.storage.database.commitInPieces((fire) => clock.soon(fire));
    this.files = new ReceivedSnapshots(disk, state.storage.snapshotDirectory);
    const { files } = this;
    const { logger, pageCacheBytes, onDiskFailure } = options;
    this.logger = logger;
    const memory = { isExhausted: () => this.isMemoryExhausted };
    this.receiver = new SnapshotReceiver({
      files,
      wal: state.storage.wal,
      background,
      clock,
      logger,
      instruments: state.instruments,
      staging: { disk, walSegmentBytes: RESERVED_BYTES },
      chain: state.stateMachine.chain,
      memory,
      hashSeed: () => 5,
      commitIndex: () => this.hardState.commit,
      deliver: (message) => this.deliver(message),
    });
    this.replacement = new StateReplacement({
      ...state,
      ...state.storage,
      files,
      background,
      clock,
      logger,
      pageCacheBytes,
      onDiskFailure,
      memory,
      hashSeed: () => 5,
    });
    // Applies the committed entries that the state lacks, as raft would.
    for (const entry of state.storage.entries) {
      if (entry.index <= this.hardState.commit) this.apply(entry);
    }
  }

  /** Applies a committed entry, and appends it to the log if it is missing there. */
  apply(entry: LogEntry): void {
    const { wal } = this.state.storage;
    if (entry.index > wal.lastIndex()) {
      const term = Math.max(entry.term, this.hardState.term);
      this.hardState = { ...this.hardState, term, commit: entry.index };
      wal.append([entry], this.hardState);
      wal.flush(() => {
        this.durableIndex = Math.max(this.durableIndex, entry.index);
      });
    }
    const { stateMachine } = this.state;
    while (!stateMachine.apply(entry, NOTHING, NOTHING)) budget.renew();
  }

  /** Runs due timers and completes syncs until nothing is left. */
  settle(): void {
    while (this.clock.runNext(this.clock.monotonicMs()) || this.disk.step());
  }

  commit(): void {
    this.state.storage.database.commit();
    this.settle();
  }

  /** Returns the database as it is sent to another member. */
  send(to = 2n): SentSnapshot {
    let sent: SentSnapshot | null = null;
    const { database } = this.state.storage;
    const sender = new SnapshotSender({
      database,
      clock: this.clock,
      commit: (done) => database.commit(done),
      transport: {
        sendSnapshot: (message, source, done) => {
          sent = { message, bytes: readAll(source) };
          done(true);
        },
      },
      reportIndex: () => {},
      report: NOTHING,
    });
    const configuration = { voters: [], learners: [] };
    const snapshot = { index: 1, term: 1, configuration };
    const { term } = this.hardState;
    sender.send({ kind: "snapshot", from: 1n, to, term, snapshot });
    this.settle();
    return sent!;
  }

  /** Receives a snapshot in chunks. `accepted` is null until the outcome is known. */
  receive({ message, bytes }: SentSnapshot, id = "1"): { accepted: boolean | null } {
    const answer: { accepted: boolean | null } = { accepted: null };
    const transfer: SnapshotTransfer = { id, message, sizeBytes: bytes.length };
    const sink = this.receiver.begin(transfer);
    if (sink === null) return { accepted: false };
    for (let at = sink.receivedBytes; at < bytes.length; at += CHUNK_BYTES) {
      sink.write(bytes.subarray(at, at + CHUNK_BYTES));
    }
    sink.finish((accepted) => {
      answer.accepted = accepted;
    });
    return answer;
  }

  /** Installs a snapshot as the raft loop does. */
  install(metadata: SnapshotMetadata, done: () => void): void {
    const { wal } = this.state.storage;
    this.hardState = { term: metadata.term + 1, vote: VOTE, commit: metadata.index };
    wal.replaceBySnapshot(metadata.index, metadata.term);
    wal.append([], this.hardState);
    wal.flush(() => {
      this.durableIndex = metadata.index;
      this.replacement.install(metadata, done);
    });
  }

  /** Returns everything that clients and other members can see of the state, at every `step`th revision. */
  view(step = 1): unknown {
    const { store, lessor, membership, alarms, stateMachine } = this.state;
    const history: unknown[] = [];
    for (let at = Math.max(store.compactRevision(), 1); at <= store.revision(); at += step) {
      const options = { revision: at, limit: 0, countOnly: false, keysOnly: false };
      const found = store.range(EVERYTHING, EVERYTHING, options);
      history.push(typeof found === "string" ? found : [found.count, ...found.kvs.map(textOf)]);
    }
    const leases = [...lessor.leases()].map(({ id, ttlSeconds, remainingTtlSeconds, expiryMs }) => [
      ...[String(id), ttlSeconds, remainingTtlSeconds, expiryMs],
      [...lessor.keysOf(id)].map(textOf),
    ]);
    return {
      applied: [stateMachine.appliedIndex(), stateMachine.appliedTerm()],
      revisions: [store.revision(), store.compactRevision(), store.keyCount()],
      history,
      leases: leases.sort(),
      members: membership.members().map((member) => JSON.stringify(member, bigintText)),
      removed: membership.removedIds().map(String).sort(),
      version: membership.clusterVersion(),
      alarms: alarms.list().map(({ memberId, type }) => `${memberId} ${type}`),
    };
  }
}

export function readAll(source: SnapshotSource): Uint8Array {
  const bytes = new Uint8Array(source.sizeBytes);
  for (let at = 0; at < bytes.length; at += 4096) {
    source.read(at, bytes.subarray(at, Math.min(at + 4096, bytes.length)));
  }
  source.close();
  return bytes;
}

function textOf(bytes: Uint8Array): string {
  return utf8Text(bytes);
}

function bigintText(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value;
}
