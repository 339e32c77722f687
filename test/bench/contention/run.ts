import { SimulatedStore } from "../../../src/client/testing/simulated-store.ts";
import { HeapClock } from "./heap-clock.ts";

export const times = (length, make) => Promise.all(Array.from({ length }, (_, at) => make(at)));

/** One run of one workload. Its totals leave out the loops for which `isCounted` is false. */
export class Run {
  readonly clock = new HeapClock();
  readonly store = Object.assign(new SimulatedStore(), { clock: this.clock });
  readonly kv;
  readonly connect;
  /** The option of every measured transaction. */
  tries: number | undefined;
  startMs = 0;
  endMs = 1000;
  totals = { calls: 0, inTime: 0, attempts: 0, longestMs: 0, failed: 0 };

  constructor(connect: (store) => unknown, roundTripMs: number) {
    Object.assign(this.store, { readMs: roundTripMs, writeMs: roundTripMs + 3 });
    this.connect = () => connect(this.store);
    this.kv = this.connect();
  }

  sleep = (ms: number) => new Promise<void>((done) => this.clock.setTimer(ms, done));
  slowly = (ms: number, work) => (t) => work(t).then(() => this.sleep(ms));
  fill = (count: number, keyOf: (at: number) => string) =>
    this.kv.transaction(async (t) => times(count, (at) => t.put(keyOf(at), String(at))));

  async call(kv, work, isCounted: boolean): Promise<void> {
    const totals = isCounted ? this.totals : { ...this.totals };
    const beginMs = this.clock.monotonicMs();
    this.startMs ||= beginMs;
    const counting = (t) => ++totals.attempts && work(t);
    await kv.transaction(counting, { tries: this.tries }).then(
      () => this.clock.monotonicMs() <= this.endMs && totals.inTime++,
      (error) => (error.code === "CONFLICT" ? totals.failed++ : Promise.reject(error)),
    );
    totals.calls++;
    totals.longestMs = Math.max(totals.longestMs, this.clock.monotonicMs() - beginMs);
  }

  /** By default, the loops run for the time of 400 uncontended transactions. */
  loops(
    workers: number,
    workOf: (at: number) => unknown,
    { kv = this.kv, ms = 0, gapMs = 0, isCounted = true } = {},
  ) {
    this.endMs = this.clock.monotonicMs() + (ms || 400 * (this.store.readMs + this.store.writeMs));
    return times(workers, async (at) => {
      while (this.clock.monotonicMs() < this.endMs) {
        await this.call(kv, workOf(at), isCounted);
        if (gapMs > 0) await this.sleep(Math.random() * 2 * gapMs);
      }
    });
  }

  async burst(size: number, workOf: (at: number) => unknown): Promise<void> {
    this.endMs = Number.POSITIVE_INFINITY;
    await times(size, (at) => this.call(this.kv, workOf(at), true));
    this.endMs = this.clock.monotonicMs();
  }
}
