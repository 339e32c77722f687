const VALUES = 5;
const VALUES_MIN = 3;

/** The median of the latest few measurements, which follows a lasting change quickly and ignores an outlier. */
export class RecentMedian {
  readonly #values = new Float64Array(VALUES);
  readonly #timesMs = new Float64Array(VALUES).fill(Number.NaN);
  #next = 0;

  add(value: number, nowMs: number): void {
    this.#values[this.#next] = value;
    this.#timesMs[this.#next] = nowMs;
    this.#next = (this.#next + 1) % VALUES;
  }

  /** Returns undefined if too few values were added at or after this time. */
  since(timeMs: number): number | undefined {
    const recent = this.#values.filter((_, at) => this.#timesMs[at]! >= timeMs).sort();
    return recent.length < VALUES_MIN ? undefined : recent[(recent.length - 1) >> 1];
  }
}
