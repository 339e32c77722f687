/**
 * Counts the size of the current keys and values under some prefixes. Every change updates it. Keys
 * from before a prefix was named are counted in steps, in key order. Until that is done, changes of
 * keys before `#countedTo` are added at once, and the steps count the others.
 */
import { budget } from "../base/budget.ts";
import { compareBytes, prefixRangeEnd } from "../base/bytes.ts";
import type { KeyIndex } from "./key-index/index.ts";

export class PrefixTotal {
  readonly prefix: Uint8Array;
  /** Size of the counted keys and values. */
  bytes = 0;
  /** Longest other prefix with which this one begins. */
  outer: PrefixTotal | null = null;
  /** Keys before this one are counted; null if all are. */
  #countedTo: Uint8Array | null;
  /** The latest revision that changed `bytes`, and by how much. */
  #changedRevision = 0;
  #changedBytes = 0;

  constructor(prefix: Uint8Array) {
    this.prefix = prefix;
    this.#countedTo = prefix;
  }

  isCounted(): boolean {
    return this.#countedTo === null;
  }

  restart(): void {
    this.bytes = 0;
    this.#countedTo = this.prefix;
    this.#changedRevision = 0;
  }

  /** Returns `bytes` without the changes of an open transaction, given the store's revision. */
  settledBytes(storeRevision: number): number {
    return this.#changedRevision > storeRevision ? this.bytes - this.#changedBytes : this.bytes;
  }

  /** Adds the growth of a key and its value. */
  note(key: Uint8Array, bytes: number, revision: number): void {
    if (this.#countedTo !== null && compareBytes(key, this.#countedTo) >= 0) return;
    this.bytes += bytes;
    this.#changedBytes = revision === this.#changedRevision ? this.#changedBytes + bytes : bytes;
    this.#changedRevision = revision;
  }

  /** Counts more keys until the budget is spent. */
  countStep(index: KeyIndex): void {
    const from = this.#countedTo;
    if (from === null) return;
    this.#countedTo = null;
    let isFirst = true;
    index.scan(from, prefixRangeEnd(this.prefix), false, (id) => {
      if (!isFirst && budget.isSpent()) {
        this.#countedTo = index.copyKey(id);
        return false;
      }
      isFirst = false;
      this.bytes += index.keyLength(id) + index.valueBytes(id);
      return true;
    });
  }
}

export class PrefixTotals {
  /** Totals in the order of their prefixes. */
  #totals: readonly PrefixTotal[] = [];
  /** True if there are any prefixes. Every write asks this first. */
  isOn = false;
  /** True if `countStep` has nothing left to do. */
  isCounted = true;

  /** Counts under exactly these prefixes, and keeps the totals of those that stay. */
  setPrefixes(prefixes: readonly Uint8Array[]): void {
    const sorted = [...prefixes].sort(compareBytes);
    const totals = sorted.map((prefix) => this.get(prefix) ?? new PrefixTotal(prefix));
    const around: PrefixTotal[] = [];
    for (const total of totals) {
      while (around.length > 0 && !startsWith(total.prefix, around.at(-1)!.prefix)) around.pop();
      total.outer = around.at(-1) ?? null;
      around.push(total);
    }
    this.#totals = totals;
    this.isOn = totals.length > 0;
    this.isCounted = totals.every((total) => total.isCounted());
  }

  /** Returns the totals in the order of their prefixes. */
  list(): readonly PrefixTotal[] {
    return this.#totals;
  }

  /** Returns the total of exactly this prefix. */
  get(prefix: Uint8Array): PrefixTotal | undefined {
    return this.#totals.find((total) => compareBytes(total.prefix, prefix) === 0);
  }

  /** Returns the total with the longest prefix of a key. The others are its `outer` ones. */
  find(key: Uint8Array): PrefixTotal | null {
    const totals = this.#totals;
    let low = 0;
    let high = totals.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes(totals[middle]!.prefix, key) <= 0) low = middle + 1;
      else high = middle;
    }
    // Every prefix of the key comes before it, and the last of them begins with all others.
    let total = low === 0 ? null : totals[low - 1]!;
    while (total !== null && !startsWith(key, total.prefix)) total = total.outer;
    return total;
  }

  /** Adds the growth of a key and its value. */
  note(key: Uint8Array, bytes: number, revision: number): void {
    for (let total = this.find(key); total !== null; total = total.outer) {
      total.note(key, bytes, revision);
    }
  }

  /** Counts everything again, for another state. */
  restart(): void {
    for (const total of this.#totals) total.restart();
    this.isCounted = !this.isOn;
  }

  /** Counts more keys until the budget is spent. Returns true when all totals are complete. */
  countStep(index: KeyIndex): boolean {
    for (const total of this.#totals) {
      total.countStep(index);
      if (!total.isCounted()) return false;
    }
    this.isCounted = true;
    return true;
  }
}

function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  if (prefix.length > bytes.length) return false;
  for (let i = prefix.length - 1; i >= 0; i--) if (bytes[i] !== prefix[i]) return false;
  return true;
}
