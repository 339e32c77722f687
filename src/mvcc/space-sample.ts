/**
 * Estimates which prefixes take the space of a store, from some thousand keys that are spread evenly over all of them.
 * The index knows the sizes of living keys; for some of the deleted ones, an old record is read. Work is done in steps.
 */
import { budget } from "../base/budget.ts";
import { latin1Text } from "../base/bytes.ts";
import { groupLength } from "../base/key-prefix.ts";
import { ROW_OVERHEAD_BYTES } from "./key-index/index.ts";
import type { StoreCore } from "./store-core.ts";

export interface PrefixSpace {
  /** Prefix with a character for each byte; "" for keys without a path. */
  readonly prefix: string;
  /** Fraction of all bytes, with the history that is not compacted. */
  readonly share: number;
  /** Approximate number of living keys. */
  readonly keys: number;
}

const KEYS_MAX = 20_000;
/** Records that are read of deleted keys, of one prefix and in all. The others count as their average. */
const RECORDS_PER_PREFIX_MAX = 20;
const RECORDS_MAX = 200;
/** Budget units for sampling one key. */
const KEY_UNITS = 2;
/** Maximum number of prefixes in the result. */
const PREFIXES_MAX = 1000;
/** The golden ratio. Its multiples modulo 1 are spread evenly, whatever their number is. */
const GOLDEN = 0.6180339887498949;

class Sum {
  bytes = 0;
  keys = 0;
  records = 0;
  recordBytes = 0;
}

export class SpaceSample {
  readonly #core: () => StoreCore;
  readonly #prefixes = new Map<string, Sum>();
  #taken = 0;
  #found = 0;
  #bytes = 0;
  /** Records that were read, of all prefixes. */
  readonly #read = new Sum();

  constructor(core: () => StoreCore) {
    this.#core = core;
  }

  /**
   * Looks at keys until the budget is spent. Returns true when the sample is complete. The store must be settled.
   */
  step(): boolean {
    const core = this.#core();
    const limit = core.index.idLimit();
    const total = Math.min(KEYS_MAX, limit - 1);
    while (this.#taken < total) {
      const place =
        limit - 1 <= KEYS_MAX ? this.#taken : ((this.#taken * GOLDEN) % 1) * (limit - 1);
      const id = 1 + Math.floor(place);
      if (core.index.isHeld(id)) this.#add(core, id);
      this.#taken++;
      budget.spend(KEY_UNITS);
      if (budget.isSpent()) break;
    }
    return this.#taken >= total;
  }

  /** Returns the largest prefixes, in descending order. The store must be settled. */
  result(): PrefixSpace[] {
    const keysEach = this.#core().index.liveCount() / Math.max(1, this.#found);
    // Sorting plain numbers first keeps this step short even if every key has a prefix of its own.
    const sizes = Float64Array.from(this.#prefixes.values(), ({ bytes }) => bytes).sort();
    const bytesMin = sizes.at(-PREFIXES_MAX) ?? 0;
    let tiesLeft = sizes.subarray(-PREFIXES_MAX).filter((bytes) => bytes === bytesMin).length;
    const largest: PrefixSpace[] = [];
    for (const [prefix, { bytes, keys }] of this.#prefixes) {
      if (bytes < bytesMin || (bytes === bytesMin && tiesLeft-- <= 0)) continue;
      largest.push({ prefix, share: bytes / this.#bytes, keys: Math.round(keys * keysEach) });
    }
    budget.spend(sizes.length / 8);
    return largest.sort((a, b) => b.share - a.share);
  }

  #add(core: StoreCore, id: number): void {
    const { index } = core;
    const key = index.copyKey(id);
    budget.spendItem(key.length);
    const prefix = latin1Text(key.subarray(0, groupLength(key)));
    const sum = this.#prefixes.get(prefix) ?? new Sum();
    this.#prefixes.set(prefix, sum);
    const older = index.olderCount(id);
    // Older records of a key are mostly as long as the newest.
    let bytes = key.length + index.valueBytes(id) + ROW_OVERHEAD_BYTES;
    if (index.isLive(id)) {
      bytes *= 1 + older;
      sum.keys++;
      this.#found++;
    } else if (older > 0 && index.locateLive(id, index.mod(id) - 1)) {
      if (sum.records < RECORDS_PER_PREFIX_MAX && this.#read.records < RECORDS_MAX) {
        const recordBytes = core.record(index.foundMain, index.foundSub).length;
        for (const each of [sum, this.#read]) {
          each.records++;
          each.recordBytes += recordBytes;
        }
      }
      const known = sum.records > 0 ? sum : this.#read;
      bytes += (known.recordBytes / known.records) * older;
    }
    sum.bytes += bytes;
    this.#bytes += bytes;
  }
}
