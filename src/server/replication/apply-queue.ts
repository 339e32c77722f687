/**
 * Applies committed entries to the state machine, in order and a little at a time, so that a flood of
 * entries never delays heartbeats, pings or new requests.
 */
import { budget, STEP_UNITS } from "../../base/budget.ts";
import type { Background } from "../../io/index.ts";
import type { Entry } from "../../raft/index.ts";

/** Entries applied between two looks at the clock. */
const CHUNK_COUNT = 64;

export interface ApplyQueueOptions {
  readonly background: Background;
  /**
   * Applies an entry, or returns false if it needs more time. It is then called again with the same
   * entry.
   */
  readonly apply: (entry: Entry, nowMs: number) => boolean;
  /** Returns the last index that may be applied now. `run` must be called when it grows. */
  readonly limit: () => number;
  /** Everything up to `index` is applied. */
  readonly onApplied: (index: number) => void;
  /** Called after each step of an entry that needs more time, and when `limit` denies it a step. */
  readonly onPaused?: (() => void) | undefined;
}

export class ApplyQueue {
  readonly #options: ApplyQueueOptions;
  /**
   * Waiting entries, in the arrays that raft delivered. `#next` is the position in the first array.
   */
  #pages: (readonly Entry[])[] = [];
  #next = 0;
  /** An entry that was removed from its page and needs more time. */
  #unfinished: Entry | null = null;

  constructor(options: ApplyQueueOptions) {
    this.#options = options;
  }

  push(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    this.#pages.push(entries);
  }

  /** Drops the waiting entries, because a received snapshot contains them. */
  clear(): void {
    this.#pages = [];
    this.#next = 0;
    this.#unfinished = null;
  }

  /** Applies what this turn has time for, and the rest in later turns. */
  run(): void {
    if (this.#pages.length === 0 && this.#unfinished === null) return;
    this.#options.background.serve(this.#work);
  }

  readonly #work = (nowMs: number): boolean => {
    const index = this.#mayApply() ? this.#chunk(nowMs) : 0;
    if (index > 0) this.#options.onApplied(index);
    if (this.#unfinished !== null) this.#options.onPaused?.();
    return this.#mayApply();
  };

  /** Whether there is an entry, and it may be applied now. */
  #mayApply(): boolean {
    const next = this.#unfinished ?? this.#pages[0]?.[this.#next];
    return next !== undefined && next.index <= this.#options.limit();
  }

  /**
   * Applies up to CHUNK_COUNT entries and returns the last index, or 0 for none. A membership
   * change among them may clear the queue.
   */
  #chunk(nowMs: number): number {
    const { apply, limit } = this.#options;
    let last = limit();
    let index = 0;
    // Reading a response renews the budget, so the end of the step is noted here.
    const endUnits = budget.total + STEP_UNITS;
    for (let count = 0; count < CHUNK_COUNT && budget.total < endUnits; count++) {
      const isResumed = this.#unfinished !== null;
      const entry = this.#unfinished ?? this.#take(last);
      if (entry === null) break;
      this.#unfinished = null;
      if (!apply(entry, nowMs)) {
        this.#unfinished = entry;
        break;
      }
      index = entry.index;
      // A commit that this entry has held back must begin before the next entry can hold it again.
      if (isResumed) last = limit();
    }
    return index;
  }

  /** Returns the next entry if its index is not above `last`. */
  #take(last: number): Entry | null {
    const page = this.#pages[0];
    if (page === undefined || page[this.#next]!.index > last) return null;
    const entry = page[this.#next++]!;
    if (this.#next === page.length) {
      this.#pages.shift();
      this.#next = 0;
    }
    return entry;
  }
}
