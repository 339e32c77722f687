/**
 * All watchers of one member. The server calls `notify` for each committed transaction, in the same
 * turn, and `pump` in spare turns while that returns true.
 *
 * A synced watcher has got all its events up to `revision`, and gets the rest in order. Any other
 * watcher has got all below its `nextRevision`, and gets the rest from history, or is told that
 * history was compacted. No watcher misses an event (etcd#17529).
 */
import { assert } from "../../base/assert.ts";
import type { ChangeBatch, ChangeSource } from "../types.ts";
import { CatchUp, type CatchUpOwner } from "./catch-up.ts";
import { Telling } from "./telling.ts";
import type { Watcher, WatchSink } from "./watcher.ts";
import { WatcherGroup } from "./watcher-group.ts";
import { WatcherSet, type WatcherSetHub } from "./watcher-set.ts";

/** Longer responses are encoded in steps, while the watcher catches up. */
const EVENTS_AT_ONCE_MAX = 1000;

export interface WatchStatistics {
  /** etcd_debugging_mvcc_watch_stream_total */
  readonly streams: number;
  /** etcd_debugging_mvcc_watcher_total */
  readonly watchers: number;
  /** etcd_debugging_mvcc_slow_watcher_total: watchers that are not synced. */
  readonly slowWatchers: number;
  /** etcd_debugging_mvcc_events_total: events sent, counted per watcher. */
  readonly eventsTotal: number;
}

export class WatchHub implements WatcherSetHub, CatchUpOwner {
  readonly #source: ChangeSource;
  readonly #synced = new WatcherGroup();
  readonly #catchUp: CatchUp;
  readonly #sets = new Set<WatcherSet>();
  readonly #telling: Telling;
  #round = 0;
  #watcherCount = 0;
  #parkedCount = 0;
  #eventsTotal = 0;
  #onWork: () => void = () => {};

  /** `watchersPerCall` is the number of watchers that are told of a transaction in its own turn. */
  constructor(source: ChangeSource, watchersPerCall?: number) {
    this.#source = source;
    const nextRound = () => ++this.#round;
    this.#catchUp = new CatchUp(source, this, nextRound);
    this.#telling = new Telling({
      source,
      group: this.#synced,
      nextRound,
      tell: (watcher, revision) => this.#tell(watcher, revision),
      sendToHistory: (watcher, revision) => {
        watcher.nextRevision = revision;
        this.#withdraw(watcher);
        this.#startCatchUp(watcher);
      },
      watchersPerCall,
    });
  }

  /** Revision up to which all synced watchers have their events. */
  get revision(): number {
    return this.#telling.toldRevision;
  }

  /** Revision that synced watchers have or are getting now. */
  get matchedRevision(): number {
    return this.#telling.matchedRevision;
  }

  /** Newest committed revision, which answers to creates carry. */
  get storeRevision(): number {
    return Math.max(this.#telling.newestRevision, this.#source.revision());
  }

  /** Sets the function that is called when `pump` has something to do. */
  onWork(listener: () => void): void {
    this.#onWork = listener;
  }

  openSet(sink: WatchSink): WatcherSet {
    const set = new WatcherSet(this, sink);
    this.#sets.add(set);
    return set;
  }

  /**
   * Tells synced watchers of a committed transaction. Every revision comes here exactly once, in
   * order. If there are many watchers, `pump` tells the rest.
   */
  notify(batch: ChangeBatch): void {
    this.#telling.add(batch);
    if (this.#telling.isBusy) this.#onWork();
  }

  #tell(watcher: Watcher, revision: number): void {
    if (watcher.state === "synced") {
      const isLong = watcher.selection!.eventCount > EVENTS_AT_ONCE_MAX;
      const isTold = !isLong && this.deliver(watcher);
      watcher.nextRevision = Math.max(watcher.nextRevision, isTold ? revision + 1 : revision);
      if (isLong) {
        this.#withdraw(watcher);
        this.#startCatchUp(watcher);
      } else if (!isTold) this.park(watcher);
    }
    watcher.selection = null;
  }

  /**
   * Tells watchers for about `units` of work, some microseconds each. Returns whether work remains.
   * Synced watchers get at most half of the time, so that the others catch up, too.
   */
  pump(units: number): boolean {
    const half = (units + 1) >>> 1;
    const left = this.#telling.work(half);
    const isBehind = this.#catchUp.pump(units - half + left);
    return isBehind || this.#telling.isBusy;
  }

  /**
   * Continues after a received snapshot or a restore replaced the store. Every watcher continues at
   * its own next revision, and not where it once started (etcd#15271).
   */
  onStoreReplaced(): void {
    this.#catchUp.dropSlice();
    const told = this.revision;
    this.#telling.restart(this.#source.revision());
    for (const set of this.#sets) {
      set.sentRevision = 0;
      for (const watcher of set.watchers.values()) {
        if (watcher.state === "synced") {
          watcher.nextRevision = Math.max(watcher.nextRevision, told + 1);
        } else if (watcher.state !== "catching-up") continue;
        this.#withdraw(watcher);
        this.admit(watcher);
      }
    }
  }

  statistics(): WatchStatistics {
    return {
      streams: this.#sets.size,
      watchers: this.#watcherCount,
      slowWatchers: this.#catchUp.size + this.#parkedCount,
      eventsTotal: this.#eventsTotal,
    };
  }

  // The following methods are for WatcherSet and CatchUp only.

  admit(watcher: Watcher): void {
    if (watcher.state === "parked") this.#parkedCount--;
    else if (watcher.state === "closed") this.#watcherCount++;
    if (watcher.nextRevision > this.matchedRevision) this.#join(watcher);
    else this.#startCatchUp(watcher);
  }

  #startCatchUp(watcher: Watcher): void {
    watcher.state = "catching-up";
    this.#catchUp.add(watcher);
    this.#onWork();
  }

  dismiss(watcher: Watcher): void {
    this.#withdraw(watcher);
    watcher.state = "closed";
    this.#watcherCount--;
  }

  forget(set: WatcherSet): void {
    this.#sets.delete(set);
  }

  deliver(watcher: Watcher): boolean {
    const { sink } = watcher.owner;
    if (!sink.writable) return false;
    const events = watcher.selection;
    assert(events !== null && events.eventCount > 0, "a response needs events");
    this.#eventsTotal += events.eventCount;
    watcher.owner.sentRevision = this.matchedRevision;
    sink.deliver(watcher, events, this.matchedRevision);
    return true;
  }

  synced(watcher: Watcher): void {
    this.#withdraw(watcher);
    this.#join(watcher);
  }

  #join(watcher: Watcher): void {
    watcher.state = "synced";
    watcher.owner.syncedCount++;
    this.#synced.add(watcher);
  }

  park(watcher: Watcher): void {
    this.#withdraw(watcher);
    watcher.state = "parked";
    watcher.owner.parked.add(watcher);
    this.#parkedCount++;
  }

  compacted(watcher: Watcher, compactRevision: number): void {
    this.#withdraw(watcher);
    watcher.state = "compacted";
    watcher.owner.sink.compacted(watcher, compactRevision);
  }

  /** Removes the watcher from the set of its state. */
  #withdraw(watcher: Watcher): void {
    if (watcher.state === "synced") {
      watcher.owner.syncedCount--;
      this.#synced.remove(watcher);
    } else if (watcher.state === "catching-up") this.#catchUp.remove(watcher);
    else if (watcher.state === "parked") {
      watcher.owner.parked.delete(watcher);
      this.#parkedCount--;
    }
  }
}
