/**
 * Sends committed transactions to synced watchers. A key may have a million watchers, so this runs
 * in steps.
 *
 * Transactions that are committed meanwhile wait, and are then sent together. If too many wait,
 * they are dropped, and the watchers read them from history. History is pinned for whatever is not
 * told at once, because previous values and large revisions are read from it.
 */
import { assert } from "../../base/assert.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { latin1Text } from "../../base/bytes.ts";
import type { ChangeBatch, ChangeEvent, KeySpan } from "../types.ts";
import type { EventSelection } from "./event-selection.ts";
import {
  EventWindow,
  WINDOW_BYTES_MAX,
  WINDOW_EVENTS_MAX,
  WINDOW_REVISIONS_MAX,
} from "./event-window.ts";
import { OPEN_END } from "./interval-map.ts";
import type { PinnedHistory, SharedPin } from "./pinned-history.ts";
import { WATCHER_UNITS, type Watcher } from "./watcher.ts";
import type { WatcherGroup } from "./watcher-group.ts";

const WAITING_EVENTS_MAX = 8 * WINDOW_EVENTS_MAX;
const WAITING_BYTES_MAX = 4 * WINDOW_BYTES_MAX;

export interface TellingOwner {
  deliver(watcher: Watcher, selection: EventSelection, lastRevision: number): void;
  /** Notes that the watcher has received everything below `revision`, and needs history from there. */
  advance(watcher: Watcher, revision: number): void;
}

/** Consecutive revisions that wait, up to `revision`. */
interface Waiting {
  revision: number;
  revisionCount: number;
  /** Null if the events must be read from history. */
  readonly events: ChangeEvent[] | null;
  bytes: number;
  /** If this is set, only watchers of these keys must read history. */
  readonly span?: KeySpan;
  pin: SharedPin | null;
}

export class Telling {
  /** Revision up to which every synced watcher was told everything. */
  toldRevision: number;
  /** Watchers that become synced now are told what comes after this revision. */
  matchedRevision: number;
  /** Newest transaction that was added. */
  newestRevision: number;
  readonly #history: PinnedHistory;
  readonly #group: WatcherGroup;
  readonly #owner: TellingOwner;
  /** Steps that tell the revisions up to `matchedRevision`, or null if that is done. */
  #steps: Steps<void> | null = null;
  /** Revisions that these steps tell. */
  #current: Waiting | null = null;
  readonly #waiting: Waiting[] = [];
  #waitingEvents = 0;
  #waitingBytes = 0;
  #isHeld = false;

  /** `group` holds the synced watchers. */
  constructor(history: PinnedHistory, group: WatcherGroup, owner: TellingOwner) {
    this.#history = history;
    this.#group = group;
    this.#owner = owner;
    const revision = history.revision();
    this.toldRevision = revision;
    this.matchedRevision = revision;
    this.newestRevision = revision;
  }

  get isBusy(): boolean {
    return this.#steps !== null;
  }

  /** Adds a transaction. Every revision is added exactly once, in order. */
  add({ revision, events, span }: ChangeBatch): void {
    assert(revision === this.newestRevision + 1, "a revision was left out or told twice");
    this.newestRevision = revision;
    if (this.#group.size === 0 && this.#steps === null && !this.#isHeld) {
      this.toldRevision = revision;
      this.matchedRevision = revision;
      return;
    }
    if (span !== undefined) this.#addSpan(span);
    else if (events.length === 0 || events.length > WINDOW_EVENTS_MAX) this.#addHistory();
    else this.#addEvents(events);
    if (this.#waitingEvents > WAITING_EVENTS_MAX || this.#waitingBytes > WAITING_BYTES_MAX) {
      this.#addHistory();
    }
    if (this.#waiting.at(-1)!.events === null) this.pinUntold();
    this.#startNext();
  }

  /** Pins the history that the latest transaction needs, unless it has been told already. */
  pinUntold(): void {
    const last = this.#waiting.at(-1) ?? this.#current;
    if (last !== null) last.pin ??= this.#history.pin();
  }

  /** Adds all revisions up to this one, whose events must be read from history. */
  skipTo(revision: number): void {
    if (revision <= this.newestRevision) return;
    this.newestRevision = revision;
    this.#addHistory();
    this.#startNext();
  }

  /** Keeps `matchedRevision` where it is until `release` is called. */
  hold(): void {
    this.#isHeld = true;
  }

  release(): void {
    this.#isHeld = false;
    this.#startNext();
  }

  /** Runs until the budget is spent or the current revisions are told. */
  step(): void {
    if (!this.#steps!.next().done) return;
    this.#steps = null;
    this.#current!.pin?.leave();
    this.#current = null;
    this.toldRevision = this.matchedRevision;
    this.#startNext();
  }

  #addEvents(events: readonly ChangeEvent[]): void {
    let bytes = 0;
    for (const { kv } of events) bytes += kv.length;
    this.#waitingEvents += events.length;
    this.#waitingBytes += bytes;
    const revision = this.newestRevision;
    const last = this.#waiting.at(-1);
    if (
      last?.events &&
      last.revisionCount < WINDOW_REVISIONS_MAX &&
      last.events.length + events.length <= WINDOW_EVENTS_MAX &&
      last.bytes + bytes <= WINDOW_BYTES_MAX
    ) {
      last.revision = revision;
      last.revisionCount++;
      last.events.push(...events);
      last.bytes += bytes;
    } else
      this.#waiting.push({ revision, revisionCount: 1, events: events.slice(), bytes, pin: null });
  }

  /**
   * Adds a revision that must be read from history. Watchers of other keys stay synced, so that a
   * compaction right after a large delete does not cancel them.
   */
  #addSpan(span: KeySpan): void {
    // It counts as a full window, which bounds the number of such revisions that wait.
    const bytes = WINDOW_BYTES_MAX;
    this.#waitingBytes += bytes;
    this.#waiting.push({
      revision: this.newestRevision,
      revisionCount: 1,
      events: null,
      bytes,
      span,
      pin: null,
    });
  }

  /** Replaces everything that waits, because all watchers will have to read history anyway. */
  #addHistory(): void {
    // The oldest pin covers all of these revisions.
    let pin: SharedPin | null = null;
    for (const waiting of this.#waiting) {
      if (pin === null) pin = waiting.pin;
      else waiting.pin?.leave();
    }
    this.#waiting.length = 0;
    this.#waitingEvents = 0;
    this.#waitingBytes = 0;
    this.#waiting.push({
      revision: this.newestRevision,
      revisionCount: 0,
      events: null,
      bytes: 0,
      pin,
    });
  }

  #startNext(): void {
    if (this.#steps !== null || this.#isHeld) return;
    const next = this.#waiting.shift();
    if (next === undefined) return;
    this.#waitingEvents -= next.events?.length ?? 0;
    this.#waitingBytes -= next.bytes;
    this.matchedRevision = next.revision;
    this.#current = next;
    this.#steps = next.events === null ? this.#sendToHistory(next.span) : this.#tell(next.events);
  }

  *#tell(events: readonly ChangeEvent[]): Steps<void> {
    const window = new EventWindow(this.#history, events);
    let previousKey = "";
    for (const key of window.sortedKeys) {
      if (key === previousKey) continue;
      let bucket = this.#group.firstBucket(key, previousKey);
      for (; bucket !== undefined; bucket = this.#group.nextBucket(key, previousKey, bucket)) {
        // The list is copied, because watchers come and go while it is walked.
        for (const watcher of bucket.watchers.slice()) {
          budget.spend(WATCHER_UNITS);
          if (budget.isSpent()) yield;
          if (!this.#isDue(watcher)) continue;
          const { nextRevision, withPrevious } = watcher;
          const selection = window.select(watcher, nextRevision, 0, withPrevious)!;
          while (watcher.owner.isWritable && !selection.encode()) yield;
          if (this.#isDue(watcher)) this.#send(watcher, selection);
        }
      }
      previousKey = key;
      budget.spend(1);
      if (budget.isSpent()) yield;
    }
  }

  /** Sends the selection, which is encoded unless the watcher's stream is full. */
  #send(watcher: Watcher, selection: EventSelection): void {
    const first = selection.firstEvent;
    if (watcher.withPrevious && first && first.revision <= this.#history.compactRevision()) {
      // The pin is gone, so the selection may lack previous values.
      this.#advancePinned(watcher, first.revision);
      return;
    }
    if (!watcher.owner.admits(selection.byteCount)) {
      if (first !== undefined) this.#owner.advance(watcher, first.revision);
      return;
    }
    if (selection.eventCount > 0) this.#owner.deliver(watcher, selection, this.matchedRevision);
    // The sink may have closed the stream while it received the events.
    if (watcher.state !== "synced") return;
    if (selection.rest === null) watcher.nextRevision = this.matchedRevision + 1;
    else {
      this.#current!.pin ??= this.#history.pin();
      this.#advancePinned(watcher, selection.rest.revision);
    }
  }

  *#sendToHistory(span: KeySpan | undefined): Steps<void> {
    const lowest = span === undefined ? "" : latin1Text(span.lowest);
    const highest = span === undefined ? OPEN_END : latin1Text(span.highest);
    for (const bucket of this.#group.buckets) {
      for (const watcher of bucket.watchers.slice()) {
        budget.spend(WATCHER_UNITS);
        if (budget.isSpent()) yield;
        const { start, end } = watcher;
        const isOutside = start > highest || (end === null ? start < lowest : end <= lowest);
        if (isOutside || !this.#isDue(watcher)) continue;
        this.#advancePinned(watcher, Math.max(watcher.nextRevision, this.toldRevision + 1));
      }
    }
  }

  /** Sends a watcher to history with the current pin. Revisions of a received snapshot have none. */
  #advancePinned(watcher: Watcher, revision: number): void {
    const { pin } = this.#current!;
    if (pin !== null) this.#history.attach(watcher, pin, revision);
    this.#owner.advance(watcher, revision);
  }

  #isDue(watcher: Watcher): boolean {
    return watcher.state === "synced" && watcher.nextRevision <= this.matchedRevision;
  }
}
