import { assert } from "../base/assert.ts";
import { budget, type Steps } from "../base/budget.ts";
import { latin1Bytes } from "../base/bytes.ts";

/** The keys of a revoked lease, in byte order. */
export class RevokedKeys {
  readonly #attached: ReadonlySet<string>;
  #sorted: string[] | null = null;
  #at = 0;

  constructor(attached: ReadonlySet<string>) {
    this.#attached = attached;
  }

  /** Sorts the keys. It must finish before the first call of `next`. */
  *prepare(): Steps<void> {
    let from: string[] = [];
    for (const key of this.#attached) {
      from.push(key);
      budget.spend(0.1);
      if (budget.isSpent()) yield;
    }
    let to: string[] = new Array(from.length);
    for (let width = 1; width < from.length; width *= 2) {
      for (let start = 0; start < from.length; start += 2 * width) {
        const middle = Math.min(start + width, from.length);
        const end = Math.min(middle + width, from.length);
        for (let at = start, a = start, b = middle; at < end; at++) {
          to[at] = b === end || (a < middle && from[a]! < from[b]!) ? from[a++]! : from[b++]!;
          budget.spend(0.1);
          if (budget.isSpent()) yield;
        }
      }
      [from, to] = [to, from];
    }
    this.#sorted = from;
  }

  /** Returns a copy of the next key, or null after the last one. */
  next(): Uint8Array | null {
    assert(this.#sorted !== null, "the keys of a revoked lease are read before they are sorted");
    const key = this.#sorted[this.#at++];
    if (key === undefined) return null;
    budget.spendItem(key.length);
    return latin1Bytes(key);
  }
}
