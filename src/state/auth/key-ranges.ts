/**
 * Set of keys as sorted ranges that neither overlap nor touch. It tells whether a requested range
 * is covered. Two permissions that are neighbours cover a request that spans both.
 */
import { compareBytes, EMPTY_BYTES } from "../../base/bytes.ts";

export interface KeyRange {
  readonly start: Uint8Array;
  /** First key behind the range, or null if it has no end. */
  readonly end: Uint8Array | null;
}

/**
 * Returns the range of `key` and `rangeEnd` in a request: one key without a range end, or all keys
 * from `key` on with the range end 0x00. If the end is not behind the key, the range has no keys.
 */
export function keyRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  if (rangeEnd.length === 0) return { start: key, end: keyBehind(key) };
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return { start: key, end: null };
  return { start: key, end: rangeEnd };
}

export const ALL_KEYS: KeyRange = { start: EMPTY_BYTES, end: null };

export class KeyRanges {
  readonly #ranges: KeyRange[] = [];

  constructor(ranges: readonly KeyRange[]) {
    const sorted = ranges.filter(hasKeys).sort((a, b) => compareBytes(a.start, b.start));
    for (const range of sorted) {
      const last = this.#ranges.at(-1);
      if (last === undefined || isBehind(range.start, last.end)) this.#ranges.push(range);
      else if (isLonger(range.end, last.end)) {
        this.#ranges[this.#ranges.length - 1] = { start: last.start, end: range.end };
      }
    }
  }

  /** Returns the part of the set in this range. */
  within({ start, end }: KeyRange): KeyRange[] {
    return this.#ranges
      .map((range) => ({
        start: compareBytes(range.start, start) < 0 ? start : range.start,
        end: isLonger(range.end, end) ? end : range.end,
      }))
      .filter(hasKeys);
  }

  /** Returns the range of the set that contains a key. */
  rangeOf(key: Uint8Array): KeyRange | undefined {
    let low = 0;
    let high = this.#ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes(this.#ranges[middle]!.start, key) <= 0) low = middle + 1;
      else high = middle;
    }
    const candidate = this.#ranges[low - 1];
    if (candidate === undefined) return undefined;
    return candidate.end === null || compareBytes(key, candidate.end) < 0 ? candidate : undefined;
  }
}

function keyBehind(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

function hasKeys({ start, end }: KeyRange): boolean {
  return end === null || compareBytes(start, end) < 0;
}

function isBehind(start: Uint8Array, end: Uint8Array | null): boolean {
  return end !== null && compareBytes(start, end) > 0;
}

/** Returns whether the end `a` is after the end `b`. */
export function isLonger(a: Uint8Array | null, b: Uint8Array | null): boolean {
  if (b === null) return false;
  return a === null || compareBytes(a, b) > 0;
}
