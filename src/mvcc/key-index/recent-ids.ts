const INITIAL_PLACES = 256;

/**
 * Ids of the last changes with their revisions, in a ring buffer, so that recent changes are found
 * without looking at all keys. An id may have LIVE_BIT, whose meaning is up to the user.
 */
export class RecentIds {
  /** Number of places, a power of two. */
  readonly #capacity: number;
  #revisions: Float64Array = new Float64Array(INITIAL_PLACES);
  #ids: Uint32Array = new Uint32Array(INITIAL_PLACES);
  /** Number of all changes until now. The ring has the last ones. */
  #total = 0;
  #startRevision: number;

  /** Changes at or below `startRevision` are unknown. */
  constructor(capacity: number, startRevision: number) {
    this.#capacity = capacity;
    this.#startRevision = startRevision;
  }

  /** Adds a change. Revisions must ascend. */
  add(revision: number, id: number): void {
    const slot = this.#total & (this.#capacity - 1);
    if (slot === this.#ids.length) this.#grow();
    if (this.#total >= this.#capacity) this.#startRevision = this.#revisions[slot]!;
    this.#revisions[slot] = revision;
    this.#ids[slot] = id;
    this.#total++;
  }

  /** The full ring is allocated late, because loading a store creates several that stay empty. */
  #grow(): void {
    const revisions = new Float64Array(this.#capacity);
    const ids = new Uint32Array(this.#capacity);
    revisions.set(this.#revisions);
    ids.set(this.#ids);
    this.#revisions = revisions;
    this.#ids = ids;
  }

  /** Returns the number of changes after `revision`, or Infinity if it is not known any more. */
  countAfter(revision: number): number {
    if (revision < this.#startRevision) return Number.POSITIVE_INFINITY;
    const held = Math.min(this.#total, this.#capacity);
    let low = 0;
    let high = held;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const slot = (this.#total - held + middle) & (this.#capacity - 1);
      if (this.#revisions[slot]! <= revision) low = middle + 1;
      else high = middle;
    }
    return held - low;
  }

  /** Returns the id of a change, counted from the newest, which is 1. */
  fromLast(position: number): number {
    return this.#ids[(this.#total - position) & (this.#capacity - 1)]!;
  }

  /**
   * Returns the ids of all changes after a revision, ascending and without repetition, or null if
   * they are not known.
   */
  idsAfter(revision: number): Uint32Array | null {
    const count = this.countAfter(revision);
    if (count === Number.POSITIVE_INFINITY) return null;
    const ids = new Uint32Array(count);
    for (let i = 0; i < count; i++) ids[i] = this.fromLast(i + 1);
    ids.sort();
    let kept = 0;
    for (let i = 0; i < count; i++) {
      if (i === 0 || ids[i] !== ids[i - 1]) ids[kept++] = ids[i]!;
    }
    return ids.subarray(0, kept);
  }
}
