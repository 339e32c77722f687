/**
 * Set of page ids with one bit for each. A second level with one bit for 32 pages skips empty
 * parts.
 */
const FIRST_WORDS = 64;

export class PageBitmap {
  #words = new Int32Array(FIRST_WORDS);
  #summary = new Int32Array(FIRST_WORDS >> 5);
  #count = 0;

  get count(): number {
    return this.#count;
  }

  has(pageId: number): boolean {
    const word = pageId >>> 5;
    return word < this.#words.length && (this.#words[word]! & (1 << (pageId & 31))) !== 0;
  }

  /** Returns false if the page was in the set before. */
  add(pageId: number): boolean {
    const word = pageId >>> 5;
    if (word >= this.#words.length) this.#grow(word + 1);
    const bit = 1 << (pageId & 31);
    if ((this.#words[word]! & bit) !== 0) return false;
    this.#words[word]! |= bit;
    this.#summary[word >>> 5]! |= 1 << (word & 31);
    this.#count++;
    return true;
  }

  /** Returns false if the page was not in the set. */
  remove(pageId: number): boolean {
    const word = pageId >>> 5;
    const bit = 1 << (pageId & 31);
    if (word >= this.#words.length || (this.#words[word]! & bit) === 0) return false;
    this.#words[word]! &= ~bit;
    if (this.#words[word] === 0) this.#summary[word >>> 5]! &= ~(1 << (word & 31));
    this.#count--;
    return true;
  }

  /** Returns a copy of this set, joined with `other` if that is given. */
  copy(other?: PageBitmap): PageBitmap {
    const copy = new PageBitmap();
    copy.#words = this.#words.slice();
    copy.#summary = this.#summary.slice();
    copy.#count = this.#count;
    if (other === undefined) return copy;
    for (let id = other.next(0); id >= 0; id = other.next(id + 1)) copy.add(id);
    return copy;
  }

  /** Clears the bits of this set's pages in `target`, which has one bit for each page. */
  clearIn(target: Int32Array): void {
    const words = this.#words;
    const length = Math.min(words.length, target.length);
    for (let i = 0; i < length; i++) target[i]! &= ~words[i]!;
  }

  /** Returns the first page of the set at or after `from`, or -1. */
  next(from: number): number {
    let word = from >>> 5;
    if (word >= this.#words.length) return -1;
    const here = this.#words[word]! & (-1 << (from & 31));
    if (here !== 0) return (word << 5) + lowestBit(here);
    word++;
    let group = word >>> 5;
    if (group >= this.#summary.length) return -1;
    let summary = this.#summary[group]! & (-1 << (word & 31));
    while (summary === 0) {
      if (++group >= this.#summary.length) return -1;
      summary = this.#summary[group]!;
    }
    word = (group << 5) + lowestBit(summary);
    return (word << 5) + lowestBit(this.#words[word]!);
  }

  /** Returns how many pages from `from` on are in the set without a gap, but at most `limit`. */
  runLength(from: number, limit: number): number {
    let at = from;
    const end = from + limit;
    while (at < end) {
      const word = at >>> 5;
      if (word >= this.#words.length) break;
      const missing = ~this.#words[word]! & (-1 << (at & 31));
      if (missing !== 0) {
        at = (word << 5) + lowestBit(missing);
        break;
      }
      at = (word + 1) << 5;
    }
    return Math.min(at, end) - from;
  }

  #grow(wordsMin: number): void {
    let length = this.#words.length;
    while (length < wordsMin) length *= 2;
    const words = new Int32Array(length);
    words.set(this.#words);
    const summary = new Int32Array(length >> 5);
    summary.set(this.#summary);
    this.#words = words;
    this.#summary = summary;
  }
}

function lowestBit(value: number): number {
  return 31 - Math.clz32(value & -value);
}
