/**
 * Starts the HTTP/1.1 requests of one turn of the event loop together, after all sockets have been read. They then
 * pass through each stage one right after the other, as the requests in one read of HTTP/2 do. That takes far less
 * CPU time than running each request from its parser to its write before the next one is read.
 */
import type { Clock } from "../../io/index.ts";

/** Maximum number of waiting requests. It bounds their bodies, which are counted only when a handler reads them. */
const REQUESTS_MAX = 32;

export class Http1Batch {
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `serve` in this turn, and before the `close` event of a socket that is still open. */
  add(serve: () => void): void {
    const count = this.#waiting.push(serve);
    if (count === 1) this.#clock.soon(() => this.#start());
    else if (count === REQUESTS_MAX) this.#start();
  }

  #start(): void {
    for (const serve of this.#waiting.splice(0)) serve();
  }
}
