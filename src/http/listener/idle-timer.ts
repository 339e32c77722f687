/** Pings a silent connection, and closes one that does not answer. */
import { type Clock, ResponsiveClock, type Timer } from "../../io/index.ts";
import { IdleWatch, type KeepaliveOptions } from "../http2/index.ts";

export interface IdleConnection {
  /** Returns the time of the last received byte. */
  lastReceivedMs(): number;
  ping(): void;
  giveUp(): void;
}

export class IdleTimer {
  readonly #clock: Clock;
  readonly #connection: IdleConnection;
  readonly #watch: IdleWatch;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(clock: Clock, options: KeepaliveOptions, connection: IdleConnection) {
    this.#clock = clock;
    this.#connection = connection;
    this.#watch = new IdleWatch(options);
    this.#check();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #check(): void {
    const responsive = ResponsiveClock.of(this.#clock);
    const verdict = this.#watch.check(
      this.#clock.monotonicMs(),
      this.#connection.lastReceivedMs(),
      responsive.monotonicMs(),
    );
    if (verdict === "dead") {
      this.#connection.giveUp();
      return;
    }
    if (verdict === "ping") this.#connection.ping();
    const waitMs = verdict === "ping" ? this.#watch.waitAfterPingMs : verdict;
    if (waitMs === Number.POSITIVE_INFINITY || this.#isStopped) return;
    this.#timer = responsive.setTimer(waitMs, () => this.#check());
  }
}
