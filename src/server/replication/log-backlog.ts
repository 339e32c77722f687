/**
 * Bounds the memory of the entries that the database does not hold durably yet. Above the limit,
 * raft is told that this member is full, until half of the backlog is applied and committed.
 */
import { type LogLimits, logLimits } from "./log-limits.ts";
import type { RaftNode } from "./raft-node.ts";

export interface LogBacklogParts {
  readonly node: RaftNode;
  /** Returns the memory limit of the process, which may change. */
  readonly memoryLimitBytes: () => number;
  /** Commits the database, and calls `done` once it is durable. */
  readonly commit: (done: () => void) => void;
}

export class LogBacklog {
  readonly #parts: LogBacklogParts;
  #memoryLimitBytes = Number.POSITIVE_INFINITY;
  #limits = logLimits(Number.POSITIVE_INFINITY);
  #isCommitting = false;
  isFull = false;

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
    const { node, commit } = this.#parts;
    const { backlogBytes, resumeBytes, commitBytes } = this.limits;
    const bytes = node.backlogBytes();
    this.isFull = bytes > (this.isFull ? resumeBytes : backlogBytes);
    node.raft.setFull(this.isFull);
    // Entries that write nothing, such as failed transactions, cause no commit by themselves.
    const appliedBytes = bytes - node.storage.bytesAfter(node.appliedIndex());
    if (appliedBytes < commitBytes || this.#isCommitting) return;
    this.#isCommitting = true;
    commit(this.#onCommitted);
  }

  readonly #onCommitted = (): void => {
    this.#isCommitting = false;
  };
}
