/** Answers questions about many keys from the index, without reading records. */
import { equalBytes, prefixRangeEnd } from "../base/bytes.ts";
import { MemorySearch } from "./key-index/index.ts";
import type { StoreCore } from "./store-core.ts";

/** Number of keys from which the size of a range is estimated. */
const SAMPLED_KEYS = 100;

/** Keys that a search looks at, and finds, in one go. */
const SEARCHED_KEYS = 10_000;
const FOUND_KEYS = 1000;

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

  /** Bytes of the living keys of [key, rangeEnd) and their values, estimated where there are many. */
  estimateBytes(key: Uint8Array, rangeEnd: Uint8Array): number {
    const { index, totals } = this.#core;
    const total = totals.get(key);
    const isKnown = total?.isCounted() === true && equalBytes(prefixRangeEnd(key), rangeEnd);
    return isKnown ? total.bytes : index.estimateBytes(key, rangeEnd, SAMPLED_KEYS);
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
   * Finds keys that contain some bytes and existed at a revision, in any order. Looks at the next
   * `keysMax` entries in the order of memory, which is many times faster than in key order. With
   * `before`, only smaller keys count.
   */
  find(
    wanted: Uint8Array,
    revision: number,
    before: Uint8Array | null = null,
    firstId = 1,
    keysMax = SEARCHED_KEYS,
  ): FoundKeys {
    const { index } = this.#core;
    const endId = Math.min(index.idLimit(), firstId + keysMax);
    const search = new MemorySearch(wanted);
    const keys: Uint8Array[] = [];
    let id = firstId;
    for (; id < endId && keys.length < FOUND_KEYS; id++) {
      if (!index.isHeld(id) || (before !== null && index.compareKey(id, before) >= 0)) continue;
      if (index.keyContains(id, search) && index.locateLive(id, revision)) {
        keys.push(index.copyKey(id));
      }
    }
    // A store that was replaced meanwhile may have fewer keys.
    return { keys, nextId: id >= index.idLimit() ? 0 : id };
  }
}
