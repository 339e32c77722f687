/** Tracks the earliest deadline among the entries that a leader has appended but not applied yet. */
export class PendingDeadlines {
  /** Both the indexes and the deadlines ascend, because an entry hides all earlier ones with later deadlines. */
  readonly #entries: { readonly index: number; readonly deadlineMs: number }[] = [];

  add(index: number, deadlineMs: number): void {
    const entries = this.#entries;
    while (entries.length > 0 && entries.at(-1)!.deadlineMs >= deadlineMs) entries.pop();
    entries.push({ index, deadlineMs });
  }

  /** Returns the earliest deadline after `appliedIndex`, or Infinity. */
  firstMs(appliedIndex: number): number {
    const entries = this.#entries;
    while (entries.length > 0 && entries[0]!.index <= appliedIndex) entries.shift();
    return entries.length === 0 ? Number.POSITIVE_INFINITY : entries[0]!.deadlineMs;
  }
}
