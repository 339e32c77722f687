const VALUES = 4;

/** The minimum of the latest few durations. It rises only if a delay persists, and falls as soon as that ends. */
export class RecentMinimum {
  readonly #values = new Float64Array(VALUES);
  readonly #timesMs = new Float64Array(VALUES).fill(Number.NaN);
  #oldest = 0;

  add(value: number, nowMs: number): void {
    this.#values[this.#oldest] = value;
    this.#timesMs[this.#oldest] = nowMs;
    this.#oldest = (this.#oldest + 1) % VALUES;
  }

  /** Returns undefined if too few values were added at or after this time. */
  since(timeMs: number): number | undefined {
    return this.#timesMs[this.#oldest]! >= timeMs ? Math.min(...this.#values) : undefined;
  }
}
