/**
 * Estimates which prefixes take the space of a store, by sampling bytes. The index knows the sizes of the current
 * values, so large ones are always counted. The history is found by probing pages all over the file, so it does
 * not matter how many keys it belongs to, or what has become of them. The work is bounded, and done in steps.
 */
import { budget, type Steps } from "../base/budget.ts";
import { latin1Text } from "../base/bytes.ts";
import { foldSmallGroups, groupLength, parentGroup } from "../base/key-prefix.ts";
import { isRevisionKey, LeafProbe, revisionKeyMain } from "../database/index.ts";
import { ROW_OVERHEAD_BYTES } from "./key-index/index.ts";
import { recordKey } from "./record.ts";
import type { StoreCore } from "./store-core.ts";

export interface PrefixSpace {
  /** Prefix with a character for each byte; "" for keys without a path. */
  readonly prefix: string;
  /** Estimated size of the rows, including the history that is not compacted. */
  readonly bytes: number;
  /** Amount by which the estimate of the history may be off. */
  readonly errorBytes: number;
  /** Approximate number of living keys. */
  readonly keys: number;
}

/** Number of current keys that are chosen by their size, and also of those that are chosen evenly. */
const CHOSEN_KEYS = 10_000;
/** Maximum number of keys whose size is looked up. */
const SCANNED_KEYS_MAX = 2_000_000;
const SCAN_UNITS = 0.05;
const KEY_UNITS = 2;
/** Budget for all probes. Waits for the disk count, so a slow disk gives a smaller sample. */
const PROBE_UNITS_MAX = 100_000;
/** Minimum cost of a probe of a page that is in use, which limits their number. */
const LEAF_UNITS = 50;
/** Maximum number of prefixes in the result. */
const PREFIXES_MAX = 1000;
/** The golden ratio. Its multiples modulo 1 are spread evenly, whatever their number is. */
const GOLDEN = 0.6180339887498949;

class Sum {
  liveBytes = 0;
  keys = 0;
  /** History in the probed pages. */
  probedBytes = 0;
}

export class SpaceSample {
  readonly #core: () => StoreCore;
  readonly #prefixes = new Map<string, Sum>();
  readonly #parents = new Map<string, Sum>();
  readonly #steps: Steps<void> = this.#sample();
  /** Number of pages that each probed page stands for. */
  #pagesPerProbe = 1;
  #pageBytes = 0;
  /** Budget that this sample has spent before the current step, and the thread's total when that began. */
  #spentUnits = 0;
  #stepStart = 0;

  constructor(core: () => StoreCore) {
    this.#core = core;
  }

  /** Continues until the budget is spent. Returns true when the sample is complete. The store must be settled. */
  step(): boolean {
    this.#stepStart = budget.total;
    const { done } = this.#steps.next();
    this.#spentUnits = this.#units();
    return done === true;
  }

  /** Returns the largest prefixes, in descending order. */
  result(): PrefixSpace[] {
    const scale = this.#pagesPerProbe;
    const bytesOf = this.#bytesOf;
    // Sorting plain numbers first keeps this step short even if every key has a prefix of its own.
    const sizes = Float64Array.from(this.#prefixes.values(), bytesOf).sort();
    const bytesMin = sizes.at(-PREFIXES_MAX) ?? 0;
    let tiesLeft = sizes.subarray(-PREFIXES_MAX).filter((bytes) => bytes === bytesMin).length;
    const largest: PrefixSpace[] = [];
    for (const [prefix, sum] of this.#prefixes) {
      const bytes = bytesOf(sum);
      if (bytes < bytesMin || (bytes === bytesMin && tiesLeft-- <= 0)) continue;
      // This is twice the standard error if each page belongs to one prefix, which is the worst case.
      const errorBytes = 2 * Math.sqrt(sum.probedBytes * this.#pageBytes * scale * (scale - 1));
      largest.push({ prefix, bytes, errorBytes, keys: Math.round(sum.keys) });
    }
    budget.spend(sizes.length / 8);
    return largest.sort((a, b) => b.bytes - a.bytes);
  }

  readonly #bytesOf = (sum: Sum): number =>
    Math.round(sum.liveBytes + sum.probedBytes * this.#pagesPerProbe);

  *#sample(): Steps<void> {
    const stride = Math.ceil(this.#core().index.idLimit() / SCANNED_KEYS_MAX);
    for (let id = 1; id < this.#core().index.idLimit(); id += stride) {
      this.#addCurrent(id, stride);
      if (budget.isSpent()) yield;
    }
    const { index } = this.#core();
    if (index.revisionCount() > index.liveCount()) yield* this.#probeHistory();
    yield* foldSmallGroups(this.#prefixes, this.#parents, this.#bytesOf, subtract);
  }

  #addCurrent(id: number, stride: number): void {
    const { index } = this.#core();
    budget.spend(SCAN_UNITS);
    if (!index.isHeld(id) || !index.isLive(id)) return;
    const valueBytes = index.valueBytes(id);
    const share = valueBytes / Math.max(1, index.sizes.valueBytes) + 1 / index.liveCount();
    const chance = Math.min(1, CHOSEN_KEYS * stride * share);
    if ((id * GOLDEN) % 1 >= chance) return;
    const key = index.copyKey(id);
    for (const sum of this.#sumsOf(key)) {
      sum.keys += stride / chance;
      sum.liveBytes += ((key.length + valueBytes + ROW_OVERHEAD_BYTES) * stride) / chance;
    }
  }

  /** The order of the pages is even wherever it stops, and reaches each page of a small file exactly once. */
  *#probeHistory(): Steps<void> {
    const file = this.#core().database.probedFile();
    const probe = new LeafProbe(file);
    let stride = Math.round(file.pageCount * GOLDEN);
    while (greatestCommonDivisor(stride, file.pageCount) !== 1) stride++;
    const endUnits = this.#units() + PROBE_UNITS_MAX;
    let probes = 0;
    for (; probes < file.pageCount && this.#units() < endUnits; probes++) {
      const before = this.#units();
      yield* probe.visit((probes * stride) % file.pageCount, this.#addIfHistory);
      budget.spend(this.#units() > before ? LEAF_UNITS : 1);
      if (budget.isSpent()) yield;
    }
    this.#pagesPerProbe = file.pageCount / probes;
    this.#pageBytes = file.pageBytes;
  }

  /** A probe can return anything, so a row counts only if the index knows its key and revision. */
  readonly #addIfHistory = (row: Uint8Array, record: Uint8Array, bytes: number): void => {
    // A record begins with a tag and the length of its key, which has at most two bytes if the probe has all of it.
    if (!isRevisionKey(row) || record.length < 3 || (record[1]! & record[2]!) >= 0x80) return;
    const { index } = this.#core();
    const key = recordKey(record);
    const id = index.find(key);
    const main = revisionKeyMain(row);
    if (id === 0 || !index.locate(id, main) || index.foundMain !== main) return;
    if (index.isLive(id) && index.mod(id) === main) return;
    for (const sum of this.#sumsOf(key)) {
      sum.probedBytes += bytes;
      // A prefix without keys is shown as deleted, which it is not if the sample has only missed them.
      if (index.isLive(id)) sum.keys ||= 1;
    }
  };

  /** Returns the sums of the key's group and of its parent. */
  #sumsOf(key: Uint8Array): Sum[] {
    budget.spend(KEY_UNITS);
    budget.spendItem(key.length);
    const prefix = latin1Text(key.subarray(0, groupLength(key)));
    return [sumIn(this.#prefixes, prefix), sumIn(this.#parents, parentGroup(prefix))];
  }

  #units(): number {
    return this.#spentUnits + budget.total - this.#stepStart;
  }
}

function sumIn(sums: Map<string, Sum>, name: string): Sum {
  const sum = sums.get(name) ?? new Sum();
  sums.set(name, sum);
  return sum;
}

function subtract(from: Sum, part: Sum): void {
  from.liveBytes -= part.liveBytes;
  from.probedBytes -= part.probedBytes;
  from.keys = Math.max(0, from.keys - part.keys);
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b);
}
