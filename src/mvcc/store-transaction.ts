/**
 * One change of the store. Its puts and deletes share a revision, and are told apart by their sub.
 * There is only one transaction at a time. It cannot be rolled back, so callers check everything
 * first.
 *
 * A transaction may stay open for many turns. The index and the database's batch have its changes
 * at once, but readers see the previous revision until `end`.
 */
import { assert } from "../base/assert.ts";
import { budget, runSteps, type Steps } from "../base/budget.ts";
import { compareBytes, copyBytes, copyPart, EMPTY_BYTES } from "../base/bytes.ts";
import { LONG_ROW_BYTES } from "../database/index.ts";
import {
  encodeDeleted,
  encodeRecord,
  encodeTombstone,
  RECORD_OVERHEAD_BYTES_MAX,
  writeRecord,
} from "./record.ts";
import type { StoreCore } from "./store-core.ts";
import { readRecord } from "./store-reads.ts";
import { StoreView } from "./store-view.ts";
import { CHANGE_DELETE, CHANGE_PUT, StoredChange } from "./stored-change.ts";
import type { ChangeBatch, ChangeEvent, KeySpan } from "./types.ts";
import { type Expiry, putVersionDeadline, VERSION_DEADLINE_BYTES } from "./version-deadlines.ts";

const SUB_LIMIT = 2 ** 31;
const NONE: ChangeEvent[] = [];
/** Beyond these limits, watchers read the revision from the database rather than from memory. */
const EVENTS_MAX = 1000;
const EVENT_BYTES_MAX = 4 << 20;
/** Beyond these limits, a revision is not cheap to read for a watcher that resumes before it. */
const SMALL_CHANGES_MAX = 16;
const SMALL_BYTES_MAX = 16 << 10;
/** Number of keys that a delete looks up before it changes the index. */
const DELETE_BATCH_COUNT = 128;
/** Cost of one change in the index and the tree, in addition to its bytes. */
const CHANGE_UNITS = 1;

/** Short records are encoded here, because the database copies them. */
const scratch = new Uint8Array(LONG_ROW_BYTES - 1);
const SCRATCH_PAYLOAD_BYTES_MAX = scratch.length - RECORD_OVERHEAD_BYTES_MAX;

export class StoreTransaction {
  /** Number of changes so far, which is the sub of the next one. */
  changeCount = 0;
  readonly #core: StoreCore;
  readonly #ended: (batch: ChangeBatch | null) => void;
  readonly #main: number;
  readonly #wantsEvents: boolean;
  #events: ChangeEvent[] = NONE;
  /** Set once the events have been dropped. */
  #span: KeySpan | undefined;
  #changedBytes = 0;
  #open = true;

  /** Called only by the store. */
  constructor(core: StoreCore, ended: (batch: ChangeBatch | null) => void, wantsEvents: boolean) {
    this.#wantsEvents = wantsEvents;
    this.#core = core;
    this.#ended = ended;
    this.#main = core.revision + 1;
  }

  /** Revision of this transaction's changes. */
  get nextRevision(): number {
    return this.#main;
  }

  /** Returns the latest record of a key, with the changes of this transaction. */
  getRecord(key: Uint8Array): Uint8Array | undefined {
    return readRecord(this.#core, key, 0);
  }

  /** Records the expiry of a key's latest version. The caller then overwrites or deletes the key. */
  recordExpiry(key: Uint8Array, expiry: Expiry): void {
    const { index, database } = this.#core;
    const id = index.find(key);
    // A version that is replaced within its own revision never becomes part of the history.
    if (id === 0 || !index.isLive(id) || index.mod(id) === this.#main) return;
    budget.spend(CHANGE_UNITS);
    putVersionDeadline(database, this.#main, index.mod(id), index.sub(id), expiry);
    index.sizes.supersededBytes += VERSION_DEADLINE_BYTES;
  }

  put(key: Uint8Array, value: Uint8Array, lease: bigint): void {
    this.putPart(key, value, 0, value.length, lease);
  }

  /** Puts a key with the value bytes[start, end). Both are copied. `entry` is that of the key if it is known, or 0. */
  putPart(
    key: Uint8Array,
    bytes: Uint8Array,
    start: number,
    end: number,
    lease: bigint,
    entry: number = 0,
  ): void {
    assert(this.#open && key.length > 0, "put of a key in an open transaction");
    const valueBytes = end - start;
    const core = this.#core;
    const { index } = core;
    const main = this.#main;
    const sub = this.changeCount;
    const id = entry !== 0 ? entry : index.find(key);
    const lives = id !== 0 && index.isLive(id);
    const create = lives ? index.create(id) : main;
    const version = lives ? index.version(id) + 1 : 1;
    const isShort = key.length + valueBytes <= SCRATCH_PAYLOAD_BYTES_MAX;
    const record = isShort
      ? scratch
      : encodeRecord(key, create, main, version, bytes, lease, start, end);
    const length = isShort
      ? writeRecord(scratch, key, create, main, version, bytes, lease, start, end)
      : record.length;
    if (core.totals.isOn) {
      const before = lives ? key.length + index.valueBytes(id) : 0;
      core.totals.note(key, key.length + valueBytes - before, main);
    }
    index.put(id, key, main, sub, lease !== 0n, valueBytes);
    core.database.appendRevision(main, sub, false, record, length);
    if (this.#countChange(key, length)) {
      const kv = isShort ? copyPart(scratch, 0, length) : record;
      this.#addEvent(new StoredChange(CHANGE_PUT, main, sub, kv, version === 1));
    }
  }

  /** Deletes a key and returns whether it existed. */
  deleteKey(key: Uint8Array): boolean {
    assert(this.#open && key.length > 0, "delete of a key in an open transaction");
    const { index } = this.#core;
    const id = index.find(key);
    if (id === 0 || !index.isLive(id)) return false;
    this.#delete(id, key);
    return true;
  }

  /**
   * Deletes the keys of [key, rangeEnd) in key order, or only `key` if the end is empty. Returns
   * their number. `onLeased` receives each of them that was attached to a lease.
   */
  *deleteSteps(
    key: Uint8Array,
    rangeEnd: Uint8Array,
    onLeased: (key: Uint8Array) => void,
  ): Steps<number> {
    assert(this.#open && key.length > 0, "delete of a key in an open transaction");
    const { index } = this.#core;
    const view = new StoreView(this.#core, this.#main);
    const before = this.changeCount;
    for (let from = key; ;) {
      const ids: number[] = [];
      yield* view.scan(from, rangeEnd, (id) => ids.push(id) < DELETE_BATCH_COUNT);
      for (const id of ids) {
        if (budget.isSpent()) yield;
        from = index.copyKey(id);
        if (index.isLeased(id)) onLeased(from);
        this.#delete(id, from);
      }
      if (ids.length < DELETE_BATCH_COUNT) return this.changeCount - before;
    }
  }

  /** Runs `deleteSteps` without a pause, for callers that have no leases and no clients. */
  deleteRange(key: Uint8Array, rangeEnd: Uint8Array): number {
    return runSteps(this.deleteSteps(key, rangeEnd, () => {}));
  }

  /** Ends the transaction. Returns the store's revision, which grew by one if anything changed. */
  end(): number {
    assert(this.#open, "a transaction ends once");
    this.#open = false;
    if (this.changeCount === 0) {
      this.#ended(null);
      return this.#core.revision;
    }
    this.#core.revision = this.#main;
    if (this.changeCount > SMALL_CHANGES_MAX || this.#changedBytes > SMALL_BYTES_MAX)
      this.#core.largeRevision = this.#main;
    this.#core.hasOpenChanges = false;
    this.#ended({ revision: this.#main, events: this.#events, span: this.#span });
    return this.#main;
  }

  /** Counts a change. Returns whether the events of this revision are wanted and still fit into memory. */
  #countChange(key: Uint8Array, bytes: number): boolean {
    assert(++this.changeCount < SUB_LIMIT, "too many changes in one revision");
    this.#core.hasOpenChanges = true;
    budget.spend(CHANGE_UNITS);
    budget.spendItem(bytes);
    this.#changedBytes += bytes;
    if (!this.#wantsEvents) return false;
    if (this.changeCount <= EVENTS_MAX && this.#changedBytes <= EVENT_BYTES_MAX) return true;
    for (const event of this.#events) this.#widenSpan(event.key);
    this.#widenSpan(key);
    this.#events = NONE;
    return false;
  }

  #widenSpan(key: Uint8Array): void {
    const span = this.#span;
    if (span === undefined) this.#span = { lowest: copyBytes(key), highest: copyBytes(key) };
    else if (compareBytes(key, span.highest) > 0) span.highest = copyBytes(key);
    else if (compareBytes(key, span.lowest) < 0) span.lowest = copyBytes(key);
  }

  /** Most transactions have one change. An array that is created with it need not grow. */
  #addEvent(event: ChangeEvent): void {
    if (this.#events === NONE) this.#events = [event];
    else this.#events.push(event);
  }

  #delete(id: number, key: Uint8Array): void {
    const core = this.#core;
    const main = this.#main;
    const sub = this.changeCount;
    if (core.totals.isOn) core.totals.note(key, -key.length - core.index.valueBytes(id), main);
    core.index.delete(id, key, main, sub);
    if (key.length <= SCRATCH_PAYLOAD_BYTES_MAX) {
      const length = writeRecord(scratch, key, 0, 0, 0, EMPTY_BYTES, 0n, 0, 0);
      core.database.appendRevision(main, sub, true, scratch, length);
    } else core.database.appendRevision(main, sub, true, encodeTombstone(key));
    if (this.#countChange(key, key.length)) {
      this.#addEvent(new StoredChange(CHANGE_DELETE, main, sub, encodeDeleted(key, main), false));
    }
  }
}
