/** Answers questions about many keys from the index, without reading records. */
import { budget, type Steps } from "../base/budget.ts";
import { equalBytes, prefixRangeEnd } from "../base/bytes.ts";
import { SAMPLED_KEYS } from "../base/sampled-keys.ts";
import { MemorySearch } from "./key-index/index.ts";
import type { StoreCore } from "./store-core.ts";
import { StoreView } from "./store-view.ts";

/** Share by which the number of keys may differ before the latest keys no longer stand for older ones. */
const COUNT_DRIFT_MAX = 0.1;

/** Budget units for finding a sampled key by its rank, and for searching one short key. */
const SAMPLE_UNITS = 0.5;
const SEARCH_UNITS = 1 / 16;
/** Bytes of a key that are searched for one unit, if the wanted bytes nearly match everywhere. */
const SEARCHED_BYTES_PER_UNIT = 256;

export interface FoundKeys {
  readonly keys: readonly Uint8Array[];
  /** Entry with which the search continues; 0 at the end. */
  readonly nextId: number;
}

export class KeySurvey {
  readonly #core: StoreCore;

  constructor(core: StoreCore) {
    this.#core = core;
  }

  /** Returns the size of the first `keysMax` keys of [key, rangeEnd) and their values, and their number. */
  bytesOfRange(
    key: Uint8Array,
    rangeEnd: Uint8Array,
    keysMax: number,
  ): { bytes: number; keys: number } {
    const { index } = this.#core;
    let bytes = 0;
    let count = 0;
    index.scan(key, rangeEnd, false, (id) => {
      bytes += index.keyLength(id) + index.valueBytes(id);
      return ++count < keysMax;
    });
    return { bytes, keys: count };
  }

  /** Returns the number of keys in [key, rangeEnd), including the changes of a half-applied entry. */
  estimateCount(key: Uint8Array, rangeEnd: Uint8Array): number {
    budget.spend(1);
    return this.#core.index.countLive(key, rangeEnd);
  }

  /**
   * Returns the size of the `count` keys that [key, rangeEnd) had at a recent revision and of their
   * values, estimated where there are many. Returns undefined if that revision can no longer be
   * read. The store must be settled during each step.
   */
  *estimateBytes(
    key: Uint8Array,
    rangeEnd: Uint8Array,
    revision: number,
    count: number,
  ): Steps<number | undefined> {
    const core = this.#core;
    if (revision === core.revision) return this.#estimateLatestBytes(key, rangeEnd);
    const latestCount = this.estimateCount(key, rangeEnd);
    // Only the latest keys can be sampled evenly, which gives the better estimate of a large range.
    if (count > SAMPLED_KEYS && Math.abs(latestCount - count) <= count * COUNT_DRIFT_MAX) {
      return Math.round((this.#estimateLatestBytes(key, rangeEnd) * count) / latestCount);
    }
    const view = new StoreView(core, revision);
    let bytes = 0;
    let samples = 0;
    const scan = view.scan(key, rangeEnd, (id): boolean => {
      bytes += core.index.keyLength(id) + view.valueBytes();
      return ++samples < Math.min(count, SAMPLED_KEYS);
    });
    while (!core.isReplaced && revision >= core.compactRevision) {
      if (scan.next().done) return Math.round((bytes * count) / Math.max(1, samples));
      yield;
    }
    return undefined;
  }

  #estimateLatestBytes(key: Uint8Array, rangeEnd: Uint8Array): number {
    const { index, totals } = this.#core;
    const total = totals.get(key);
    const isKnown = total?.isCounted() === true && equalBytes(prefixRangeEnd(key), rangeEnd);
    if (isKnown) return total.bytes;
    const samples = Math.min(SAMPLED_KEYS, index.countLive(key, rangeEnd));
    budget.spend(4 + samples * SAMPLE_UNITS);
    return index.estimateBytes(key, rangeEnd, SAMPLED_KEYS);
  }

  /**
   * Prepares fast counts inside of a range at an older revision. Each call of the returned function
   * does a step and returns whether more is left.
   */
  prepareCounts(key: Uint8Array, rangeEnd: Uint8Array, revision: number): () => boolean {
    const { past, compactRevision } = this.#core;
    return revision < compactRevision ? () => false : past.prepare(key, rangeEnd, revision);
  }

  /**
   * Finds keys that contain some bytes and existed at a revision, in any order. Looks at entries
   * until the budget is spent, in the order of memory, which is many times faster than key order.
   * With `before`, only smaller keys count.
   */
  find(
    wanted: Uint8Array,
    revision: number,
    before: Uint8Array | null = null,
    firstId = 1,
  ): FoundKeys {
    const { index } = this.#core;
    const endId = index.idLimit();
    const search = new MemorySearch(wanted);
    const keys: Uint8Array[] = [];
    let id = firstId;
    for (; id < endId && (id === firstId || !budget.isSpent()); id++) {
      budget.spend(SEARCH_UNITS);
      if (!index.isHeld(id)) continue;
      budget.spend(index.keyLength(id) / SEARCHED_BYTES_PER_UNIT);
      if (before !== null && index.compareKey(id, before) >= 0) continue;
      if (index.keyContains(id, search) && index.locateLive(id, revision)) {
        keys.push(index.copyKey(id));
        budget.spend(1);
      }
    }
    // A store that was replaced meanwhile may have fewer keys.
    return { keys, nextId: id >= endId ? 0 : id };
  }
}
