/**
 * Bounds the memory of the entries that the database does not hold durably yet. Above the limit,
 * raft is told that this member is full, until half of the backlog is applied and committed.
 * A follower's limit also depends on its free disk space, so that it falls behind instead of filling a small disk.
 * Any member is also full while its log must shrink first (`quotas/disk-backpressure.ts`).
 */
import { type LogLimits, logLimits } from "./log-limits.ts";
import type { RaftNode } from "./raft-node.ts";

export interface LogBacklogParts {
  readonly node: RaftNode;
  /** Returns the memory limit of the process, which may change. */
  readonly memoryLimitBytes: () => number;
  readonly freeDiskBytes?: () => number;
  /** Commits the database, and calls `done` once it is durable. */
  readonly commit: (done: () => void) => void;
}

/** Fraction of the free disk space that a follower's backlog may take. The log and the database each store it. */
const DISK_FRACTION = 1 / 8;
const DISK_BACKLOG_BYTES_MIN = 256 * 1024;

export class LogBacklog {
  readonly #parts: LogBacklogParts;
  #memoryLimitBytes = Number.POSITIVE_INFINITY;
  #limits = logLimits(Number.POSITIVE_INFINITY);
  #isCommitting = false;
  isFull = false;
  /** Like `isFull`, but without regard to the disk, which is no reason to reject the writes of clients. */
  isMemoryFull = false;
  /** Set once the member's account of space exists. */
  disk: { holdsEntries(): boolean; abandonsReaders(): boolean } | null = null;
  /** True while entries wait for the log to shrink. */
  awaitsDisk = false;

  constructor(parts: LogBacklogParts) {
    this.#parts = parts;
  }

  get limits(): LogLimits {
    const memoryLimitBytes = this.#parts.memoryLimitBytes();
    if (memoryLimitBytes !== this.#memoryLimitBytes) {
      this.#memoryLimitBytes = memoryLimitBytes;
      this.#limits = logLimits(memoryLimitBytes);
    }
    return this.#limits;
  }

  /** Called in each turn of the raft loop. */
  update(): void {
    const { node, commit, freeDiskBytes } = this.#parts;
    const { backlogBytes, resumeBytes, commitBytes } = this.limits;
    const bytes = node.backlogBytes();
    // A leader must not reject writes for its disk, and delays them at their admission instead.
    const freeBytes = node.isLeader() ? Infinity : (freeDiskBytes?.() ?? Infinity);
    const scale = Math.min(
      1,
      Math.max(DISK_BACKLOG_BYTES_MIN, freeBytes * DISK_FRACTION) / backlogBytes,
    );
    this.awaitsDisk = this.disk?.holdsEntries() === true;
    this.isFull = this.awaitsDisk || bytes > scale * (this.isFull ? resumeBytes : backlogBytes);
    this.isMemoryFull = bytes > (this.isMemoryFull ? resumeBytes : backlogBytes);
    node.raft.setFull(this.isFull);
    // Entries that write nothing, such as failed transactions, cause no commit by themselves.
    const appliedBytes = bytes - node.storage.bytesAfter(node.appliedIndex());
    if (appliedBytes < scale * commitBytes || this.#isCommitting) return;
    this.#isCommitting = true;
    commit(this.#onCommitted);
  }

  readonly #onCommitted = (): void => {
    this.#isCommitting = false;
  };
}
