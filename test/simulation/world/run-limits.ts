/**
 * What no run needs. A program whose work makes ever more work, or that goes on without letting time pass, would
 * otherwise never come to the end of its virtual time, and take all memory meanwhile.
 */
export interface RunLimits {
  readonly events: number;
  /** Within one virtual millisecond. */
  readonly eventsPerMs: number;
  /** Of the process that simulates. */
  readonly memoryBytes: number;
}

/** The most that was seen in 229 runs: 614,000 events, 162 in one millisecond, 0.9 GB. */
export const RUN_LIMITS: RunLimits = {
  events: 10_000_000,
  eventsPerMs: 20_000,
  memoryBytes: 4e9,
};

const EVENTS_BETWEEN_LOOKS_AT_MEMORY = 1000;

/** The run goes beyond a limit: it ends here, and that is a finding. */
export class RunawayRun extends Error {
  override name = "RunawayRun";
}

export class RunMeter {
  events = 0;
  readonly #limits: RunLimits;
  #sinceMs = 0;
  #eventsSince = 0;

  constructor(limits: RunLimits) {
    this.#limits = limits;
  }

  /** Counts an event; throws RunawayRun. */
  note(nowMs: number): void {
    const { events, eventsPerMs, memoryBytes } = this.#limits;
    if (nowMs - this.#sinceMs >= 1) {
      this.#sinceMs = nowMs;
      this.#eventsSince = 0;
    }
    if (++this.#eventsSince > eventsPerMs) {
      throw new RunawayRun(`more than ${eventsPerMs} events within a millisecond at ${nowMs} ms`);
    }
    if (++this.events > events) {
      throw new RunawayRun(`more than ${events} events until ${nowMs} ms`);
    }
    if (this.events % EVENTS_BETWEEN_LOOKS_AT_MEMORY !== 0) return;
    if (process.memoryUsage.rss() <= memoryBytes) return;
    // The garbage of earlier runs in this process must not count.
    Bun.gc(true);
    if (process.memoryUsage.rss() > memoryBytes) {
      throw new RunawayRun(`more than ${memoryBytes} bytes of memory at ${nowMs} ms`);
    }
  }
}
