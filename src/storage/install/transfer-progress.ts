/** Logs the progress of a database that arrives over a slow link, so that the member does not seem to hang. */
import type { Clock, Logger } from "../../io/index.ts";

const INTERVAL_MS = 10_000;

export class TransferProgress {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #totalBytes: number;
  #loggedMs: number;

  constructor(parts: { readonly clock: Clock; readonly logger: Logger }, totalBytes: number) {
    this.#clock = parts.clock;
    this.#logger = parts.logger;
    this.#totalBytes = totalBytes;
    this.#loggedMs = parts.clock.monotonicMs();
  }

  /** Called after each chunk. */
  update(receivedBytes: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#loggedMs < INTERVAL_MS) return;
    this.#loggedMs = nowMs;
    this.#logger.info("still receiving the database of a peer", {
      "received-bytes": receivedBytes,
      "total-bytes": this.#totalBytes,
    });
  }
}
