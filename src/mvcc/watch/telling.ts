/**
 * Tells synced watchers of committed transactions, one after the other. A key may have a million
 * watchers, so each call tells some of them. The watchers of a transaction are chosen before the
 * first one is told.
 *
 * Later transactions wait. Their number and size are bounded: beyond that, each new one first
 * finishes telling the oldest one.
 */
import { assert } from "../../base/assert.ts";
import type { ChangeBatch, ChangeSource } from "../types.ts";
import { EventMatcher } from "./event-matcher.ts";
import type { Watcher } from "./watcher.ts";
import type { WatcherGroup } from "./watcher-group.ts";

/** Watchers to tell in one call, which takes about a millisecond. */
const WATCHERS_PER_CALL = 1000;
const WAITING_MAX = 1000;
const WAITING_BYTES_MAX = 16 << 20;

export interface TellingOptions {
  readonly source: ChangeSource;
  /** The synced watchers. */
  readonly group: WatcherGroup;
  readonly nextRound: () => number;
  /** Sends a watcher its selection; `revision` is that of the transaction. */
  readonly tell: (watcher: Watcher, revision: number) => void;
  /** Makes a watcher read the history from `revision` on. */
  readonly sendToHistory: (watcher: Watcher, revision: number) => void;
  readonly watchersPerCall?: number;
}

export class Telling {
  /** Revision up to which every synced watcher was told everything. */
  toldRevision: number;
  /** Watchers that become synced now are told what comes after this revision. */
  matchedRevision: number;
  /** Newest transaction that was added. */
  newestRevision: number;
  readonly #options: TellingOptions;
  readonly #watchersPerCall: number;
  /** Watchers of the current transaction. The array is used again for the next one. */
  readonly #matched: Watcher[] = [];
  #position = 0;
  /** Watchers that must read the current transaction from history, because it has no events here. */
  #behind: Generator<Watcher, void> | null = null;
  readonly #waiting: ChangeBatch[] = [];
  #waitingBytes = 0;

  constructor(options: TellingOptions) {
    this.#options = options;
    this.#watchersPerCall = options.watchersPerCall ?? WATCHERS_PER_CALL;
    const revision = options.source.revision();
    this.toldRevision = revision;
    this.matchedRevision = revision;
    this.newestRevision = revision;
  }

  get isBusy(): boolean {
    return this.matchedRevision > this.toldRevision;
  }

  /** Adds a transaction. Every revision is added exactly once, in order. */
  add(batch: ChangeBatch): void {
    assert(batch.revision === this.newestRevision + 1, "a revision was left out or told twice");
    this.newestRevision = batch.revision;
    if (!this.isBusy) {
      this.#match(batch);
      this.work(this.#watchersPerCall);
      return;
    }
    this.#waiting.push(batch);
    this.#waitingBytes += bytesOf(batch);
    while (this.#waiting.length > WAITING_MAX || this.#waitingBytes > WAITING_BYTES_MAX) {
      this.#sendToHistory(Infinity);
      this.#tellUpTo(this.#matched.length);
      this.#goOn();
    }
  }

  /** Tells up to `count` watchers. Returns the rest of `count`. */
  work(count: number): number {
    let left = count;
    while (this.isBusy) {
      left = this.#sendToHistory(left);
      if (this.#behind !== null) return 0;
      const end = Math.min(this.#matched.length, this.#position + left);
      left -= end - this.#position;
      this.#tellUpTo(end);
      if (end < this.#matched.length) return 0;
      this.#goOn();
    }
    return left;
  }

  /** Continues after a received snapshot. What was not told yet is read from history. */
  restart(revision: number): void {
    this.#behind = null;
    this.#matched.length = 0;
    this.#position = 0;
    this.#waiting.length = 0;
    this.#waitingBytes = 0;
    this.toldRevision = revision;
    this.matchedRevision = revision;
    this.newestRevision = revision;
  }

  /** Chooses all watchers before anything is sent, because a sink may close streams then. */
  #match(batch: ChangeBatch): void {
    this.matchedRevision = batch.revision;
    const { source, group, nextRound } = this.#options;
    if (group.size === 0) return;
    if (batch.events.length === 0) {
      this.#behind = group.all();
      return;
    }
    const matcher = new EventMatcher(source, group, nextRound());
    for (const event of batch.events) matcher.match(event, this.#matched);
  }

  /** Sends up to `count` watchers to the history. Returns the rest of `count`. */
  #sendToHistory(count: number): number {
    let left = count;
    for (; left > 0 && this.#behind !== null; left--) {
      const { done, value: watcher } = this.#behind.next();
      if (done) this.#behind = null;
      else if (watcher.nextRevision <= this.matchedRevision) {
        this.#options.sendToHistory(watcher, this.matchedRevision);
      }
    }
    return left;
  }

  #tellUpTo(end: number): void {
    const { tell } = this.#options;
    const matched = this.#matched;
    while (this.#position < end) tell(matched[this.#position++]!, this.matchedRevision);
  }

  /** Continues with the next transaction, because all watchers were told of this one. */
  #goOn(): void {
    // Setting the length of an array is slow, and usually nobody watches.
    if (this.#matched.length > 0) this.#matched.length = 0;
    this.#position = 0;
    this.toldRevision = this.matchedRevision;
    if (this.#waiting.length === 0) return;
    const next = this.#waiting.shift()!;
    this.#waitingBytes -= bytesOf(next);
    this.#match(next);
  }
}

function bytesOf({ events }: ChangeBatch): number {
  let bytes = 0;
  for (const { kv } of events) bytes += kv.length;
  return bytes;
}
