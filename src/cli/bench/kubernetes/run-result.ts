/** The result of one run with a fixed number of nodes, and the criteria that it is judged by. */
import type { ErrorCounts } from "../load/error-counts.ts";
import type { LatencyRecorder } from "../report/latency-recorder.ts";
import type { ListMethod } from "./lister.ts";

/** The p99 of writes and of event delivery must be below this. */
export const LATENCY_LIMIT_MS = 50;
/** Beyond either of these, the generator accounts for a significant part of the latency. */
const GENERATOR_DELAY_MAX_MS = LATENCY_LIMIT_MS / 5;
const GENERATOR_CORES_MAX = 0.9;

export interface Delivery {
  /** Events that a watcher skipped: it received a later one. */
  readonly lost: number;
  /** Events that had not arrived when the run ended. */
  readonly undelivered: number;
  /** Events that were repeated or out of order, or that match no write. */
  readonly unexpected: number;
}

export interface RunResult {
  readonly nodes: number;
  readonly pods: number;
  readonly elapsedMs: number;
  /** True if the run ended before its time, because it had failed already or was interrupted. */
  readonly endedEarly: boolean;
  /** An interrupted run has no verdict, and has not waited for its last events. */
  readonly isInterrupted: boolean;
  readonly writes: LatencyRecorder;
  readonly leaseWrites: number;
  readonly podWrites: number;
  readonly valueBytes: number;
  /** Writes that were due but never sent, because the store was too far behind. */
  readonly unsent: number;
  readonly events: LatencyRecorder;
  readonly delivery: Delivery;
  /** Reads of the revision, including their wait for the watch. */
  readonly reads: LatencyRecorder;
  readonly progressRequests: number;
  readonly lists: LatencyRecorder;
  readonly listPages: number;
  readonly listMethod: ListMethod;
  /** Reads of all key names of a resource. */
  readonly keyLists: LatencyRecorder;
  readonly compactions: number;
  readonly errors: ErrorCounts;
  /** The p99 of the time by which the generator's own timers were late. */
  readonly generatorDelayMs: number;
  /** The generator's CPU time divided by the elapsed time. */
  readonly generatorCores: number;
}

/** Returns the reason why the store did not serve the load, or null if it did. */
export function findShortfall(result: RunResult): string | null {
  const { lost, unexpected, undelivered } = result.delivery;
  if (lost + unexpected > 0) return "events were lost or unexpected";
  if (result.errors.total > 0) return "requests failed";
  if (result.unsent > 0) return "writes were never sent";
  if (result.writes.percentileMs(99) >= LATENCY_LIMIT_MS) return "writes were too slow";
  if (undelivered > 0) return "events were not delivered";
  if (result.events.percentileMs(99) >= LATENCY_LIMIT_MS) return "events were too slow";
  return null;
}

export function isGeneratorSaturated(result: RunResult): boolean {
  return (
    result.generatorDelayMs > GENERATOR_DELAY_MAX_MS || result.generatorCores > GENERATOR_CORES_MAX
  );
}
