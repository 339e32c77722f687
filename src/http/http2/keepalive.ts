/**
 * Keepalive as in etcd (grpc-go's enforcement policy and server parameters). A client with calls
 * may ping every `minIntervalMs`; without calls only every two hours, unless `permitWithoutStream`
 * is set. The third ping that is too early ends the connection with too_many_pings, but sending
 * headers or data resets the count. The server pings a connection that was silent for `intervalMs`,
 * and closes it without an answer in `timeoutMs`.
 */
export interface KeepaliveOptions {
  /** Flag --grpc-keepalive-min-time. */
  readonly minIntervalMs: number;
  readonly permitWithoutStream: boolean;
  /** Flag --grpc-keepalive-interval; 0 for no pings by the server. */
  readonly intervalMs: number;
  /** Flag --grpc-keepalive-timeout; 0 also disables the pings. */
  readonly timeoutMs: number;
}

const TWO_HOURS_MS = 2 * 3600 * 1000;

export const DEFAULT_KEEPALIVE: KeepaliveOptions = {
  minIntervalMs: 5_000,
  permitWithoutStream: false,
  intervalMs: TWO_HOURS_MS,
  timeoutMs: 20_000,
};

const STRIKES_MAX = 2;
const IDLE_MIN_INTERVAL_MS = TWO_HOURS_MS;

export class PingPolicy {
  /** True if headers or data were sent since the last ping. */
  progressed = false;
  readonly #options: KeepaliveOptions;
  #strikes = 0;
  #lastPingMs = Number.NEGATIVE_INFINITY;
  /**
   * Earliest time at which a client that follows the policy can have sent the last ping. Pings that
   * waited in the socket during a pause of this process are read together, but were not sent so.
   */
  #earliestSentMs = 0;

  constructor(options: KeepaliveOptions) {
    this.#options = options;
  }

  /** Counts a ping of the client. Returns false if there were too many. */
  onPing(nowMs: number, activeStreams: number): boolean {
    const previousMs = this.#lastPingMs;
    const previousSentMs = this.#earliestSentMs;
    this.#lastPingMs = nowMs;
    this.#earliestSentMs = nowMs;
    if (this.progressed) {
      this.progressed = false;
      this.#strikes = 0;
      return true;
    }
    const idle = activeStreams === 0 && !this.#options.permitWithoutStream;
    const intervalMs = idle ? IDLE_MIN_INTERVAL_MS : this.#options.minIntervalMs;
    if (previousMs === Number.NEGATIVE_INFINITY) return true;
    const allowedMs = (nowMs - previousMs < intervalMs ? previousSentMs : previousMs) + intervalMs;
    if (allowedMs <= nowMs) this.#earliestSentMs = allowedMs;
    else this.#strikes++;
    return this.#strikes <= STRIKES_MAX;
  }
}

/** Decides when the server pings a client, and when it closes the connection. */
export class IdleWatch {
  readonly #options: KeepaliveOptions;
  #pingSentMs = -1;
  /** Deadline for the response to the ping, on the responsive clock. */
  #pingDeadlineMs = 0;

  constructor(options: KeepaliveOptions) {
    this.#options = options;
  }

  /** Time until the next check after a ping, whose answer may come early. */
  get waitAfterPingMs(): number {
    return Math.min(this.#options.intervalMs, this.#options.timeoutMs);
  }

  /**
   * Returns what to do at `nowMs` if the last byte came at `lastReceivedMs`: "ping", "dead", or the
   * milliseconds until the next check. `responsiveMs` is the time without the pauses of this process.
   */
  check(nowMs: number, lastReceivedMs: number, responsiveMs: number): "ping" | "dead" | number {
    const { intervalMs, timeoutMs } = this.#options;
    if (intervalMs <= 0 || timeoutMs <= 0) return Number.POSITIVE_INFINITY;
    if (this.#pingSentMs >= 0 && lastReceivedMs < this.#pingSentMs) {
      const leftMs = this.#pingDeadlineMs - responsiveMs;
      return leftMs <= 0 ? "dead" : Math.min(leftMs, intervalMs);
    }
    this.#pingSentMs = -1;
    const leftMs = lastReceivedMs + intervalMs - nowMs;
    if (leftMs > 0) return leftMs;
    this.#pingSentMs = nowMs;
    this.#pingDeadlineMs = responsiveMs + timeoutMs;
    return "ping";
  }
}
