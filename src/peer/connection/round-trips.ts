/** Keeps the recent round trips of one connection. Pongs arrive in the order of their pings. */

const SAMPLE_COUNT = 5;

export class RoundTrips {
  /** Shortest round trip so far, or NaN. */
  minimumMs = Number.NaN;
  readonly #samplesMs: number[] = [];
  /** Send times of the oldest pings that have no pong yet. */
  #pendingMs: number[] = [];

  notePing(sentMs: number): void {
    if (this.#pendingMs.length < SAMPLE_COUNT) this.#pendingMs.push(sentMs);
  }

  notePong(sentMs: number, tookMs: number): void {
    this.#pendingMs = this.#pendingMs.filter((each) => each > sentMs);
    if (this.#samplesMs.push(tookMs) > SAMPLE_COUNT) this.#samplesMs.shift();
    if (!(this.minimumMs <= tookMs)) this.minimumMs = tookMs;
  }

  /** Returns the median of the last five round trips, or NaN with fewer. A ping without a pong counts by its age. */
  medianMs(nowMs: number): number {
    const agesMs = this.#pendingMs.map((sentMs) => nowMs - sentMs);
    const latest = [...this.#samplesMs, ...agesMs].slice(-SAMPLE_COUNT).sort((a, b) => a - b);
    return latest.length < SAMPLE_COUNT ? Number.NaN : latest[SAMPLE_COUNT >> 1]!;
  }
}
