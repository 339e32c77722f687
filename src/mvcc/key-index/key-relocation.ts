/**
 * Moves keys out of sparse chunks of the arena, so that those chunks can be released. Entries keep
 * their ids, and only their key references change. The index may be used between the steps.
 */
import { budget } from "../../base/budget.ts";
import type { EntryPool } from "./entry-pool.ts";
import type { KeyArena } from "./key-arena.ts";

/** Entries that can be examined for one unit of the budget. */
const ENTRIES_PER_UNIT = 32;

export class KeyRelocation {
  readonly #entries: EntryPool;
  readonly #keys: KeyArena;
  /** Next entry of the current pass, or 0 between passes. */
  #next = 0;

  constructor(entries: EntryPool, keys: KeyArena) {
    this.#entries = entries;
    this.#keys = keys;
  }

  /** Works until the budget is spent. Returns true when the arena has little unused space left. */
  step(): boolean {
    const entries = this.#entries;
    const keys = this.#keys;
    do {
      if (this.#next === 0 || !keys.isDraining()) {
        this.#next = keys.drainSparseChunks() ? 1 : 0;
        if (this.#next === 0) return true;
      }
      const id = this.#next++;
      budget.spend(1 / ENTRIES_PER_UNIT);
      if (!entries.isFree(id)) entries.setKeyReference(id, keys.relocate(entries.keyReference(id)));
    } while (!budget.isSpent());
    return false;
  }
}
