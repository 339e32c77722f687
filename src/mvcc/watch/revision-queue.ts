/** Watchers of one stream that are behind, ordered by the next revision that they need. */
import type { Watcher } from "./watcher.ts";

export class RevisionQueue {
  /** Next revisions of the watchers in ascending order, each of them once. */
  readonly #revisions: number[] = [];
  /** Watchers for each entry of `#revisions`. */
  readonly #groups: Watcher[][] = [];

  get isEmpty(): boolean {
    return this.#revisions.length === 0;
  }

  get lowestRevision(): number {
    return this.#revisions[0]!;
  }

  get highestRevision(): number {
    return this.#revisions.at(-1)!;
  }

  /** Adds a watcher. Its `nextRevision` must not change until it is removed. */
  add(watcher: Watcher): void {
    const index = this.#countBelow(watcher.nextRevision);
    if (this.#revisions[index] !== watcher.nextRevision) {
      this.#revisions.splice(index, 0, watcher.nextRevision);
      this.#groups.splice(index, 0, []);
    }
    watcher.slot = this.#groups[index]!.push(watcher) - 1;
  }

  remove(watcher: Watcher): void {
    const index = this.#countBelow(watcher.nextRevision);
    const group = this.#groups[index]!;
    const last = group.pop()!;
    if (last !== watcher) {
      group[watcher.slot] = last;
      last.slot = watcher.slot;
    }
    if (group.length > 0) return;
    this.#revisions.splice(index, 1);
    this.#groups.splice(index, 1);
  }

  /** Returns a watcher with the lowest next revision in [from, to), if there is one. */
  firstIn(from: number, to: number): Watcher | undefined {
    const index = this.#countBelow(from);
    const revision = this.#revisions[index];
    return revision !== undefined && revision < to ? this.#groups[index]!.at(-1) : undefined;
  }

  #countBelow(revision: number): number {
    let low = 0;
    let high = this.#revisions.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#revisions[middle]! < revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
