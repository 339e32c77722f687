/**
 * A bounded run of consecutive events, from which each watcher selects its own. The keys are sorted,
 * so a watcher finds its events by bisection. Nothing is stored for each watcher, and the encodings
 * that watchers share are cached only up to a limit.
 */
import { budget } from "../../base/budget.ts";
import { latin1Text } from "../../base/bytes.ts";
import { CHANGE_PUT } from "../stored-change.ts";
import type { ChangeEvent, ChangeSource } from "../types.ts";
import { EventSelection, encodeEventField, type SelectionSource } from "./event-selection.ts";
import type { Watcher } from "./watcher.ts";

/** Maximum number of events in a window. A revision with more is a `LargeRevision`. */
export const WINDOW_EVENTS_MAX = 2048;
/** Size at which a window, or a response that is made from it, takes no further event. */
export const WINDOW_BYTES_MAX = 4 << 20;
/** Maximum size of the events of several revisions in one response. With its header, it fits gRPC's default limit. */
const RESPONSE_BYTES_MAX = (4 << 20) - 1024;
/** Maximum number of revisions in one response, as in etcd. */
export const WINDOW_REVISIONS_MAX = 1000;

const CACHED_BYTES_MAX = 3 * WINDOW_BYTES_MAX;
/** Approximate memory of a selection, and of each of its events. */
const SELECTION_BYTES = 512;
const SELECTED_EVENT_BYTES = 16;
/** Number of events that can be selected for one unit of the budget. */
const SELECTED_PER_UNIT = 8;
const ONLY_EVENT: readonly number[] = [0];

export class EventWindow implements SelectionSource {
  readonly events: readonly ChangeEvent[];
  readonly selectionBytesMax: number;
  readonly isDivisible: boolean;
  /** Keys of the events in ascending order, with a character for each byte. */
  readonly sortedKeys: readonly string[];
  readonly #source: ChangeSource;
  /** Position in `events` of each sorted key. */
  readonly #order: readonly number[];
  #plainFields: Uint8Array[] | null = null;
  #previousFields: Uint8Array[] | null = null;
  #selections: Map<number, EventSelection> | null = null;
  /** The latest selection, which saves the map if all watchers are alike. */
  #last: EventSelection | null = null;
  #lastId = -1;
  #cachedBytes = 0;

  /** If `partBytesMax` is given, selections are cut at that size, even inside a revision. */
  constructor(source: ChangeSource, events: readonly ChangeEvent[], partBytesMax?: number) {
    this.#source = source;
    this.events = events;
    this.selectionBytesMax = partBytesMax ?? RESPONSE_BYTES_MAX;
    this.isDivisible = partBytesMax !== undefined;
    if (events.length === 1) {
      this.sortedKeys = [latin1Text(events[0]!.key)];
      this.#order = ONLY_EVENT;
      return;
    }
    const keys = events.map(({ key }): string => latin1Text(key));
    const order = keys.map((_, index): number => index);
    order.sort((a, b): number => (keys[a]! < keys[b]! ? -1 : keys[a] === keys[b] ? 0 : 1));
    this.sortedKeys = order.map((index): string => keys[index]!);
    this.#order = order;
    budget.spend(events.length);
  }

  /**
   * Returns the events that the watcher sees from (`revision`, `sub`) on, or null if none is in its
   * range. The selection may still have to be encoded.
   */
  select(
    watcher: Watcher,
    revision: number,
    sub: number,
    withPrevious: boolean,
  ): EventSelection | null {
    const keys = this.sortedKeys;
    const low = countBelow(keys, watcher.start, false);
    const high = countBelow(keys, watcher.end ?? watcher.start, watcher.end === null);
    if (low === high) return null;
    const first = this.#firstAtOrAfter(revision, sub);
    const size = keys.length + 1;
    const id = ((low * size + high) * size + first) * 8 + watcher.variant(withPrevious);
    if (id === this.#lastId) return this.#last;
    if (this.#cachedBytes > CACHED_BYTES_MAX) this.dropEncodings();
    if (this.#last !== null) {
      this.#selections ??= new Map();
      this.#selections.set(this.#lastId, this.#last);
    }
    this.#lastId = id;
    this.#last =
      this.#selections?.get(id) ??
      new EventSelection(this, this.#indexes(watcher, low, high, first), withPrevious);
    return this.#last;
  }

  field(index: number, withPrevious: boolean): Uint8Array {
    this.#plainFields ??= new Array(this.events.length);
    if (withPrevious) this.#previousFields ??= new Array(this.events.length);
    const fields = withPrevious ? this.#previousFields! : this.#plainFields;
    let field = fields[index];
    if (field !== undefined) return field;
    const event = this.events[index]!;
    // A creation has no previous value, and a compacted one is left out, as in etcd.
    const before =
      withPrevious && !event.created
        ? this.#source.recordAt(event.key, event.revision - 1)
        : undefined;
    if (withPrevious && before === undefined) field = this.field(index, false);
    else {
      field = encodeEventField(event, before ?? null);
      this.#cachedBytes += field.length;
      budget.spendItem(field.length);
    }
    fields[index] = field;
    return field;
  }

  noteCached(bytes: number): void {
    this.#cachedBytes += bytes;
  }

  dropEncodings(): void {
    this.#plainFields = null;
    this.#previousFields = null;
    this.#selections = null;
    this.#last = null;
    this.#lastId = -1;
    this.#cachedBytes = 0;
  }

  /** Returns the positions of the sorted keys [low, high) that pass the filters, from `first` on. */
  #indexes(watcher: Watcher, low: number, high: number, first: number): number[] {
    const indexes: number[] = [];
    let isAscending = true;
    for (let i = low; i < high; i++) {
      const index = this.#order[i]!;
      if (index < first) continue;
      if (this.events[index]!.type === CHANGE_PUT ? watcher.dropPuts : watcher.dropDeletes)
        continue;
      if (indexes.length > 0 && index < indexes[indexes.length - 1]!) isAscending = false;
      indexes.push(index);
    }
    budget.spend((high - low) / SELECTED_PER_UNIT);
    this.#cachedBytes += SELECTION_BYTES + indexes.length * SELECTED_EVENT_BYTES;
    return isAscending ? indexes : indexes.sort((a, b): number => a - b);
  }

  #firstAtOrAfter(revision: number, sub: number): number {
    const { events } = this;
    let low = 0;
    let high = events.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const event = events[middle]!;
      const isBefore = event.revision === revision ? event.sub < sub : event.revision < revision;
      if (isBefore) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Returns the number of sorted keys below `key`, or up to and including it. */
function countBelow(keys: readonly string[], key: string, isIncluded: boolean): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isIncluded ? keys[middle]! <= key : keys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
