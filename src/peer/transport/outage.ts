/**
 * Tracks the time after a connection to or from a member was lost, to find out whether the member
 * is down (`PeerEvents.down`). The link dials at short intervals meanwhile, which also restores the
 * connection quickly after a proxy has restarted.
 */
import type { FailureKind } from "../connection/open-channel.ts";

/** The grace period is the election timeout divided by this number. */
const GRACE_PERIODS_PER_ELECTION = 20;
const DIALS_PER_GRACE_PERIOD = 2;

/** Returns how long a member must be disconnected before a refused dial shows that it is down. */
export function downGraceMs(electionTimeoutMs: number): number {
  return electionTimeoutMs / GRACE_PERIODS_PER_ELECTION;
}

export class Outage {
  readonly sinceMs: number;
  readonly #electionTimeoutMs: number;
  readonly #graceMs: number;
  /** Number of consecutive dials that found no listener. */
  #closedDials = 0;
  #isReported = false;

  constructor(sinceMs: number, electionTimeoutMs: number) {
    this.sinceMs = sinceMs;
    this.#electionTimeoutMs = electionTimeoutMs;
    this.#graceMs = downGraceMs(electionTimeoutMs);
  }

  /**
   * Records a failed dial. Returns true, only once, when none of the member's URLs has a listener
   * after the grace period. The start of the dial counts, because this process may be slow to see
   * the result.
   */
  confirms(kind: FailureKind, dialedMs: number, urlCount: number): boolean {
    this.#closedDials = kind === "closed" ? this.#closedDials + 1 : 0;
    if (this.#isReported || this.#closedDials < urlCount) return false;
    this.#isReported = dialedMs >= this.sinceMs + this.#graceMs;
    return this.#isReported;
  }

  /** Returns the delay before the next dial, or null if the usual backoff applies. */
  redialDelayMs(kind: FailureKind, dialedMs: number, nowMs: number): number | null {
    const lastedMs = nowMs - this.sinceMs;
    const isRejected = kind === "refused" || kind === "removed";
    if (isRejected || lastedMs >= this.#electionTimeoutMs) return null;
    const intervalMs = kind === "closed" ? this.#graceMs / DIALS_PER_GRACE_PERIOD : null;
    if (dialedMs >= this.sinceMs + this.#graceMs) return intervalMs;
    // One dial starts right at the end of the grace period.
    const remainingMs = Math.max(0, Math.ceil(this.#graceMs - lastedMs));
    return Math.min(intervalMs ?? remainingMs, remainingMs);
  }
}
