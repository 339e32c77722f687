/**
 * Pings the server of one connection while calls are open, and gives the connection up when no answer comes.
 * The timers let the program end.
 */
import type { Clock, Timer } from "../../io/index.ts";

const PROBE_TIMEOUT_MS = 2000;
/** Servers end connections that ping more often. */
const PROBE_PAUSE_MS = 10_000;

export interface KeepaliveSettings {
  readonly clock: Clock;
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
}

export interface PingedConnection {
  readonly openCount: number;
  sendPing(): void;
  end(why: string): void;
}

export class Keepalive {
  readonly #connection: PingedConnection;
  readonly #settings: KeepaliveSettings;
  /** Runs until the next ping, or until the answer to the last one is overdue. */
  #timer: Timer | null = null;
  #pingedAtMs = Number.NEGATIVE_INFINITY;
  #isPingOpen = false;
  #isDoubted = false;

  constructor(connection: PingedConnection, settings: KeepaliveSettings) {
    this.#connection = connection;
    this.#settings = settings;
  }

  /** An answer was overdue, and the server has not shown since that it is there. */
  get isDoubted(): boolean {
    return this.#isDoubted;
  }

  /** Called for each new call. */
  start(): void {
    if (this.#timer !== null) return;
    this.#setTimer(this.#settings.keepaliveTimeMs, () => {
      if (this.#connection.openCount > 0) this.#ping(this.#settings.keepaliveTimeoutMs);
    });
  }

  /** Pings because the answer to a call is overdue, at once if the server allows it. */
  probe(): void {
    this.#isDoubted = true;
    const sinceMs = this.#settings.clock.monotonicMs() - this.#pingedAtMs;
    if (sinceMs >= PROBE_PAUSE_MS) this.#ping(PROBE_TIMEOUT_MS);
    else if (!this.#isPingOpen) {
      this.#setTimer(PROBE_PAUSE_MS - sinceMs, () => {
        // Servers take no pings without calls, so the next call finds out.
        if (this.#connection.openCount > 0) this.#ping(PROBE_TIMEOUT_MS);
        else this.#isDoubted = false;
      });
    }
  }

  onPong(): void {
    this.#isPingOpen = false;
    this.#isDoubted = false;
    this.stop();
    this.start();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #ping(timeoutMs: number): void {
    this.#pingedAtMs = this.#settings.clock.monotonicMs();
    this.#isPingOpen = true;
    this.#setTimer(timeoutMs, () =>
      this.#connection.end("keepalive ping failed to receive ACK within timeout"),
    );
    this.#connection.sendPing();
  }

  #setTimer(delayMs: number, fire: () => void): void {
    this.stop();
    this.#timer = this.#settings.clock.setTimer(delayMs, () => {
      this.#timer = null;
      fire();
    });
    this.#timer.unref?.();
  }
}
