/**
 * Sends this member's database to members that need entries older than the log. Raft asks for it
 * with a `snapshot` message. Index, term and members in the sent message are read from the sent
 * transaction and not from raft, so they always match.
 *
 * At most RUNNING_MAX transfers run at a time; others wait, one for each member. Each holds one
 * committed state, whose pages are not reused meanwhile. Every request of raft gets exactly one
 * report. A failure is reported after a backoff, because raft then asks again at once.
 */
import type { SnapshotTransferSample } from "../../api/index.ts";
import { backoffDelayMs } from "../../base/backoff-delay.ts";
import { once } from "../../base/once.ts";
import { type Database, type DatabaseSnapshot, isCorruption } from "../../database/index.ts";
import { type Clock, DiskError, type Timer } from "../../io/index.ts";
import type { PeerTransport, SnapshotMessage, SnapshotSource } from "../../peer/index.ts";
import { snapshotMetadataOf } from "../../storage/index.ts";

const RUNNING_MAX = 2;
const RETRY_MS_MIN = 500;
const RETRY_MS_MAX = 8000;

export interface SnapshotSenderParts {
  readonly database: Database;
  /** Makes everything that is applied durable. */
  readonly commit: (done: () => void) => void;
  readonly transport: Pick<PeerTransport, "sendSnapshot">;
  readonly clock: Clock;
  /** Reports to raft the index of the state that a member is being sent, or 0 after a failure. */
  readonly reportIndex: (member: bigint, index: number) => void;
  /** Reports to raft whether a member received its snapshot. */
  readonly report: (member: bigint, arrived: boolean) => void;
}

interface Transfer {
  readonly message: SnapshotMessage;
  readonly requestedMs: number;
  state: "waiting" | "running" | "pausing";
  source: Source | null;
  timer: Timer | null;
}

export class SnapshotSender {
  readonly #parts: SnapshotSenderParts;
  /** Transfers by member. */
  readonly #transfers = new Map<bigint, Transfer>();
  /** Number of consecutive failed transfers by member. */
  readonly #failures = new Map<bigint, number>();
  #running = 0;
  #stopped = false;

  constructor(parts: SnapshotSenderParts) {
    this.#parts = parts;
  }

  send(message: SnapshotMessage): void {
    if (this.#stopped) return;
    // Raft has forgotten its earlier request, because this member lost leadership and won it again.
    // The end of the running transfer answers both.
    if (this.#transfers.has(message.to)) return;
    const requestedMs = this.#parts.clock.monotonicMs();
    const state = "waiting";
    this.#transfers.set(message.to, { message, requestedMs, state, source: null, timer: null });
    this.#startNext();
  }

  sample(): SnapshotTransferSample[] {
    return Array.from(this.#transfers, ([memberId, { source, requestedMs }]) => ({
      memberId,
      sentBytes: source?.sentBytes ?? 0,
      totalBytes: source?.sizeBytes ?? 0,
      seconds: (this.#parts.clock.monotonicMs() - requestedMs) / 1000,
      failures: this.#failures.get(memberId) ?? 0,
    }));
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
    const { database, transport, reportIndex } = this.#parts;
    const { message } = transfer;
    const snapshot = database.openSnapshot("peer");
    const metadata = snapshotMetadataOf(snapshot);
    reportIndex(message.to, metadata.index);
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
    const { clock, report, reportIndex } = this.#parts;
    const { to } = transfer.message;
    const finish = (): void => {
      this.#transfers.delete(to);
      report(to, arrived);
    };
    if (arrived) {
      this.#failures.delete(to);
      finish();
    } else {
      const failures = this.#failures.get(to) ?? 0;
      this.#failures.set(to, failures + 1);
      reportIndex(to, 0);
      transfer.state = "pausing";
      transfer.timer = clock.setTimer(backoffDelayMs(failures, RETRY_MS_MIN, RETRY_MS_MAX), finish);
    }
    this.#startNext();
  }
}

/** Reads the database file as of one transaction, in any order. */
class Source implements SnapshotSource {
  readonly sizeBytes: number;
  sentBytes = 0;
  readonly #snapshot: DatabaseSnapshot;
  #isOpen = true;

  constructor(snapshot: DatabaseSnapshot) {
    this.#snapshot = snapshot;
    this.sizeBytes = snapshot.totalBytes;
  }

  read(offset: number, buffer: Uint8Array): number {
    try {
      const bytes = this.#snapshot.readAt(offset, buffer);
      this.sentBytes = offset + bytes;
      return bytes;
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
