/**
 * Sends this member's database to members that need entries older than the log. Raft asks for it
 * with a `snapshot` message. Index, term and members in the sent message are read from the sent
 * transaction and not from raft, so they always match.
 *
 * At most RUNNING_MAX transfers run at a time; others wait, one for each member. Each holds one
 * committed state, whose pages are not reused meanwhile. Every request of raft gets exactly one
 * report. A failure is reported after a pause, because raft then asks again at once.
 */
import { once } from "../../base/once.ts";
import { type Database, type DatabaseSnapshot, isCorruption } from "../../database/index.ts";
import { type Clock, DiskError, type Timer } from "../../io/index.ts";
import type { PeerTransport, SnapshotMessage, SnapshotSource } from "../../peer/index.ts";
import { snapshotMetadataOf } from "./snapshot-metadata.ts";

const RUNNING_MAX = 2;
const RETRY_MS = 500;
/**
 * How long the log after a sent snapshot is kept until the follower starts to read it, as in etcd.
 */
const KEPT_AFTER_MS = 30_000;

export interface SnapshotSenderParts {
  readonly database: Database;
  /** Makes everything that is applied durable. */
  readonly commit: (done: () => void) => void;
  readonly transport: Pick<PeerTransport, "sendSnapshot">;
  readonly clock: Clock;
  /** Reports to raft whether a member received its snapshot. */
  readonly report: (member: bigint, arrived: boolean) => void;
}

interface Transfer {
  readonly message: SnapshotMessage;
  /** Index of the snapshot; 0 while the transfer waits. */
  index: number;
  state: "waiting" | "running" | "pausing" | "sent";
  source: Source | null;
  timer: Timer | null;
}

export class SnapshotSender {
  readonly #parts: SnapshotSenderParts;
  /** Transfers by member. */
  readonly #transfers = new Map<bigint, Transfer>();
  #running = 0;
  #stopped = false;

  constructor(parts: SnapshotSenderParts) {
    this.#parts = parts;
  }

  send(message: SnapshotMessage): void {
    if (this.#stopped) return;
    const earlier = this.#transfers.get(message.to);
    // Raft has forgotten its earlier request, because this member lost leadership and won it again.
    // The end of the running transfer answers both.
    if (earlier !== undefined && earlier.state !== "sent") return;
    earlier?.timer?.cancel();
    const state = "waiting";
    this.#transfers.set(message.to, { message, index: 0, state, source: null, timer: null });
    this.#startNext();
  }

  /**
   * Returns the lowest index of the snapshots being sent or sent recently, whose followers need the
   * entries after it. Infinity if there is none.
   */
  neededAfter(): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (const { index } of this.#transfers.values()) {
      if (index > 0) lowest = Math.min(lowest, index);
    }
    return lowest;
  }

  /** Releases the database before it is closed. */
  stop(): void {
    this.#stopped = true;
    for (const { timer, source } of this.#transfers.values()) {
      timer?.cancel();
      source?.close();
    }
    this.#transfers.clear();
  }

  #startNext(): void {
    for (const transfer of this.#transfers.values()) {
      if (this.#running >= RUNNING_MAX) return;
      if (transfer.state !== "waiting") continue;
      transfer.state = "running";
      this.#running++;
      this.#parts.commit(() => this.#open(transfer));
    }
  }

  #open(transfer: Transfer): void {
    if (this.#stopped) return;
    const { database, transport } = this.#parts;
    const { message } = transfer;
    const snapshot = database.openSnapshot();
    const metadata = snapshotMetadataOf(snapshot);
    transfer.index = metadata.index;
    const source = new Source(snapshot);
    transfer.source = source;
    const ended = once((arrived: boolean) => {
      source.close();
      this.#ended(transfer, arrived);
    });
    transport.sendSnapshot({ ...message, snapshot: metadata }, source, ended);
  }

  #ended(transfer: Transfer, arrived: boolean): void {
    this.#running--;
    if (this.#stopped) return;
    const { clock, report } = this.#parts;
    const { to } = transfer.message;
    transfer.state = arrived ? "sent" : "pausing";
    transfer.timer = clock.setTimer(arrived ? KEPT_AFTER_MS : RETRY_MS, () => {
      this.#transfers.delete(to);
      if (!arrived) report(to, false);
    });
    if (arrived) report(to, true);
    this.#startNext();
  }
}

/** Reads the database file as of one transaction, in any order. */
class Source implements SnapshotSource {
  readonly sizeBytes: number;
  readonly #snapshot: DatabaseSnapshot;
  #isOpen = true;

  constructor(snapshot: DatabaseSnapshot) {
    this.#snapshot = snapshot;
    this.sizeBytes = snapshot.totalBytes;
  }

  read(offset: number, buffer: Uint8Array): number {
    try {
      return this.#snapshot.readAt(offset, buffer);
    } catch (error) {
      // The transport ends a transfer whose source fails with a DiskError.
      throw isCorruption(error) ? new DiskError("read", error.path, "", error.reason) : error;
    }
  }

  close(): void {
    if (this.#isOpen) this.#snapshot.close();
    this.#isOpen = false;
  }
}
