/**
 * Counts errors by their text. The number of different texts is limited, so a server that invents
 * one for each call cannot fill the memory.
 */
const TEXTS_MAX = 50;
const OTHERS = "(other errors)";

export class ErrorCounts {
  total = 0;
  readonly #counts = new Map<string, number>();

  add(text: string, count = 1): void {
    this.total += count;
    const key = this.#counts.has(text) || this.#counts.size < TEXTS_MAX ? text : OTHERS;
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + count);
  }

  /** Returns the counts, most frequent first. */
  rows(): { text: string; count: number }[] {
    return [...this.#counts]
      .map(([text, count]) => ({ text, count }))
      .sort((one, other) => other.count - one.count || (one.text < other.text ? -1 : 1));
  }
}
