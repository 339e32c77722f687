/**
 * Events of one response. All watchers that see the same events of a window share the selection, so
 * it is encoded once.
 */
import { budget } from "../../base/budget.ts";
import { varintBytes, writeVarint } from "../record.ts";
import type { ChangeEvent } from "../types.ts";

/** Part of a window that a selection needs. */
export interface SelectionSource {
  readonly events: readonly ChangeEvent[];
  /** Size at which a selection is cut short. */
  readonly selectionBytesMax: number;
  /** Whether a selection may be cut inside a revision. */
  readonly isDivisible: boolean;
  field(index: number, withPrevious: boolean): Uint8Array;
  /** Counts memory that the window holds through one of its selections. */
  noteCached(bytes: number): void;
}

export class EventSelection {
  /** Encoded `events` fields of a WatchResponse, in order. */
  readonly fields: Uint8Array[] = [];
  byteCount = 0;
  /**
   * First event that did not fit, or null. If there are no fields before it, its revision is too
   * large for this watcher to be held in memory.
   */
  rest: ChangeEvent | null = null;
  /** Encoded parts of the response, which the encoder keeps here. */
  shared: object | null = null;
  readonly #source: SelectionSource;
  readonly #indexes: readonly number[];
  readonly #withPrevious: boolean;

  /** `indexes` are the positions of the events in the source, in ascending order. */
  constructor(source: SelectionSource, indexes: readonly number[], withPrevious: boolean) {
    this.#source = source;
    this.#indexes = indexes;
    this.#withPrevious = withPrevious;
  }

  get eventCount(): number {
    return this.fields.length;
  }

  /** First event, whether or not it is encoded. It is undefined if the filters drop all events. */
  get firstEvent(): ChangeEvent | undefined {
    const index = this.#indexes[0];
    return index === undefined ? undefined : this.#source.events[index];
  }

  /** Counts memory that was added to `shared`. */
  noteShared(bytes: number): void {
    this.#source.noteCached(bytes);
  }

  /** Encodes events until the budget is spent. Returns whether the selection is complete. */
  encode(): boolean {
    const { fields } = this;
    const indexes = this.#indexes;
    while (fields.length < indexes.length && this.rest === null) {
      const field = this.#source.field(indexes[fields.length]!, this.#withPrevious);
      if (fields.length > 0 && this.byteCount + field.length > this.#source.selectionBytesMax) {
        this.#cut();
        break;
      }
      fields.push(field);
      this.byteCount += field.length;
      if (budget.isSpent()) return fields.length === indexes.length;
    }
    return true;
  }

  /** Ends the selection before the next event, or before the revision of that event. */
  #cut(): void {
    const { fields } = this;
    const { events, isDivisible } = this.#source;
    const eventAt = (position: number): ChangeEvent => events[this.#indexes[position]!]!;
    const { revision } = eventAt(fields.length);
    while (!isDivisible && fields.length > 0 && eventAt(fields.length - 1).revision === revision) {
      this.byteCount -= fields.pop()!.length;
    }
    this.rest = eventAt(fields.length);
  }
}

const EVENTS_TAG = 90;
const TYPE_TAG = 8;
const KV_TAG = 18;
const PREV_KV_TAG = 26;

/** Encodes an event as field 11 of a WatchResponse. */
export function encodeEventField({ type, kv }: ChangeEvent, before: Uint8Array | null): Uint8Array {
  let body = (type === 0 ? 0 : 2) + 1 + varintBytes(kv.length) + kv.length;
  if (before !== null) body += 1 + varintBytes(before.length) + before.length;
  const field = new Uint8Array(1 + varintBytes(body) + body);
  let at = writeLength(field, 0, EVENTS_TAG, body);
  if (type !== 0) {
    field[at++] = TYPE_TAG;
    field[at++] = type;
  }
  at = writeLength(field, at, KV_TAG, kv.length);
  field.set(kv, at);
  if (before !== null) {
    at = writeLength(field, at + kv.length, PREV_KV_TAG, before.length);
    field.set(before, at);
  }
  return field;
}

/** Writes a tag and a length. Returns where the body starts. */
function writeLength(target: Uint8Array, at: number, tag: number, length: number): number {
  target[at] = tag;
  return writeVarint(target, at + 1, length);
}
