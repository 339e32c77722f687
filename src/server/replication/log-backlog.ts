/**
 * Bounds the memory of the entries that the database does not hold durably yet. Above the limit,
 * raft is told that this member is full, until half of the backlog is applied and committed.
 * The limit also depends on the free disk space, so that a burst waits instead of filling a small disk.
 * A member is also full while its log must shrink first (`quotas/disk-relief.ts`).
 */

import { BACKLOG_DISK_SHARE } from "../../base/disk-budget.ts";
import { type LogLimits, logLimits } from "./log-limits.ts";
import type { RaftNode } from "./raft-node.ts";

export interface LogBacklogParts {
  readonly node: RaftNode;
  /** Returns the memory limit of the process, which may change. */
  readonly memoryLimitBytes: () => number;
  readonly freeDiskBytes: () => number;
  readonly diskHoldsEntries: () => boolean;
  /** Commits the database, and calls `done` once it is durable. */
  readonly commit: (done: () => void) => void;
}

const DISK_BACKLOG_BYTES_MIN = 256 * 1024;

export class LogBacklog {
  readonly #parts: LogBacklogParts;
  #memoryLimitBytes = Number.POSITIVE_INFINITY;
  #limits = logLimits(Number.POSITIVE_INFINITY);
  #isCommitting = false;
  isFull = false;
  /** Like `isFull`, but without regard to the disk, which is no reason to reject the writes of clients. */
  isMemoryFull = false;
  /** True while entries wait only because of the disk. */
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
    const { node, commit, freeDiskBytes, diskHoldsEntries } = this.#parts;
    const { backlogBytes, resumeBytes, commitBytes } = this.limits;
    const bytes = node.backlogBytes();
    const scale = Math.min(
      1,
      Math.max(DISK_BACKLOG_BYTES_MIN, freeDiskBytes() * BACKLOG_DISK_SHARE) / backlogBytes,
    );
    this.isFull = diskHoldsEntries() || bytes > scale * (this.isFull ? resumeBytes : backlogBytes);
    this.isMemoryFull = bytes > (this.isMemoryFull ? resumeBytes : backlogBytes);
    this.awaitsDisk = this.isFull && !this.isMemoryFull;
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
