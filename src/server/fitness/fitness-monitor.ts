/** Keeps the member's current fitness, logs its changes, and notifies the components that act on it. */
import type { Clock, Logger } from "../../io/index.ts";
import { type Fitness, fitnessOf, type StallCause, type Timeouts } from "./fitness.ts";
import type { ProgressMeter } from "./progress-meter.ts";
import type { ProgressReports } from "./progress-reports.ts";

/** Election timeouts without a stalled sync after which the disk counts as recovered. */
const RECOVERY_ELECTIONS = 10;

export interface FitnessMonitorParts {
  readonly meter: ProgressMeter;
  readonly reports: ProgressReports;
  readonly timeouts: Timeouts;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly appliedIndex: () => number;
}

export class FitnessMonitor {
  /** See `Fitness`. These two are read for every request. */
  cause: StallCause | null = null;
  endsStreams = false;
  /** Number of syncs that took an election timeout or longer. */
  syncStallCount = 0;
  readonly #parts: FitnessMonitorParts;
  readonly #tickListeners: ((fitness: Fitness) => void)[] = [];
  readonly #stallListeners: (() => void)[] = [];
  #wasSyncStalled = false;
  /** Time at which a sync was last seen stalled, or null if the disk has recovered since. */
  #lastSyncStallMs: number | null = null;

  constructor(parts: FitnessMonitorParts) {
    this.#parts = parts;
  }

  /** Adds a listener that is called at each tick. A member without peers has no ticks. */
  onTick(listener: (fitness: Fitness) => void): void {
    this.#tickListeners.push(listener);
  }

  /** Adds a listener that is called when the member begins to end streams, and when it begins to reject requests. */
  onStall(listener: () => void): void {
    this.#stallListeners.push(listener);
  }

  current(): Fitness {
    const { meter, timeouts } = this.#parts;
    return fitnessOf(meter.measurements([]), timeouts, this);
  }

  tick(): void {
    this.#parts.meter.tick(this.cause === "link");
    this.#parts.reports.tick();
    const fitness = this.#update();
    this.#noteSync(fitness.isSyncStalled);
    for (const listener of this.#tickListeners) listener(fitness);
  }

  /** Ends a stall before the next tick, because a starting member may report that it is ready before then. */
  onApplied(): void {
    if (this.endsStreams && this.#parts.meter.noteApplied()) this.#update();
  }

  /** Called after each step of a long entry. */
  onLongWork(): void {
    this.#parts.meter.noteLongWork();
    if (this.endsStreams) this.#update();
  }

  #update(): Fitness {
    const { logger, appliedIndex } = this.#parts;
    const fitness = this.current();
    const { cause, endsStreams } = fitness;
    const hasWorsened = (endsStreams && !this.endsStreams) || (cause !== null && !this.cause);
    const hasRecovered = !endsStreams && this.endsStreams;
    this.cause = cause;
    this.endsStreams = endsStreams;
    if (hasRecovered) logger.info("this member is applying entries again, and serves all requests");
    if (hasWorsened) {
      const action = cause === null ? "ends streams" : "rejects requests";
      logger.warn(`this member cannot keep up with the quorum, and ${action} that need a leader`, {
        "waiting-for": cause ?? "link",
        "applied-index": appliedIndex(),
      });
      for (const listener of this.#stallListeners) listener();
    }
    return fitness;
  }

  #noteSync(isStalled: boolean): void {
    const { meter, clock, logger, timeouts } = this.#parts;
    const lastMs = this.#lastSyncStallMs;
    if (isStalled && !this.#wasSyncStalled) this.syncStallCount++;
    this.#wasSyncStalled = isStalled;
    if (isStalled) {
      this.#lastSyncStallMs = clock.monotonicMs();
      if (lastMs !== null) return;
      logger.warn(
        "a WAL sync has been stalled for an election timeout; this " +
          "member will not campaign until the disk recovers, and steps down if the others are faster",
        { "stalled-ms": Math.round(meter.measurements([]).syncMs) },
      );
    } else if (lastMs !== null) {
      if (clock.monotonicMs() - lastMs < RECOVERY_ELECTIONS * timeouts.electionTimeoutMs) return;
      this.#lastSyncStallMs = null;
      logger.info("the WAL disk has recovered; syncs are completing again");
    }
  }
}
