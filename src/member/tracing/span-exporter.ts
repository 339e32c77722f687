/**
 * Collects finished spans and sends them to a collector, some hundred in one request and one request
 * at a time. Nobody waits for it: what finds no room, or does not arrive within a minute of retries, is
 * dropped and counted.
 */
import { ProtoWriter } from "../../api/index.ts";
import type { Counter } from "../../base/metrics.ts";
import {
  Backoff,
  type Clock,
  type Logger,
  pause,
  type Random,
  type Timer,
} from "../../io/index.ts";
import { ExportError } from "./export-error.ts";
import { type ExportResponse, encodeScopeSpans, type SpanInit } from "./generated/messages.ts";

/** The numbers of OpenTelemetry's own exporters. */
const SPANS_MAX = 2048;
const SPANS_PER_REQUEST = 512;
const PAUSE_MS = 5000;
const RETRY_FOR_MS = 60_000;
const RETRY_MS_MIN = 1000;
const RETRY_MS_MAX = 30_000;
/** Keeps a request below the 4 MB that collectors take. */
const WAITING_BYTES_MAX = 1 << 20;

/** Sends the encoded field `spans` of ScopeSpans. It rejects where the collector did not take them. */
export type SendSpans = (spans: Uint8Array) => Promise<ExportResponse>;

export interface SpanExporterParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Names the collector in the log. */
  readonly address: string;
  readonly send: SendSpans;
  readonly sent: Counter;
  readonly dropped: Counter;
}

export class SpanExporter {
  readonly #parts: SpanExporterParts;
  readonly #waiting = new ProtoWriter();
  #waitingCount = 0;
  #timer: Timer | null = null;
  #sending: Promise<void> | null = null;
  /** The last request failed, and the log says so. */
  #isFailing = false;
  /** Ends the retries when the member stops. */
  readonly #flushed = new AbortController();

  constructor(parts: SpanExporterParts) {
    this.#parts = parts;
  }

  add(span: SpanInit): void {
    const { clock, dropped } = this.#parts;
    if (this.#waitingCount >= SPANS_MAX || this.#waiting.position >= WAITING_BYTES_MAX) {
      dropped.increment();
      return;
    }
    // Encoded at once, so that those that wait are bytes and no objects.
    encodeScopeSpans(this.#waiting, { spans: [span] });
    this.#waitingCount++;
    if (this.#sending !== null) return;
    if (this.#waitingCount === 1) this.#timer = clock.setTimer(PAUSE_MS, () => this.#send());
    // The call that ends here goes first.
    else if (this.#waitingCount === SPANS_PER_REQUEST) clock.soon(() => this.#send());
  }

  /**
   * Sends the waiting spans, unless the collector is known to be down. Call it when no more spans
   * come, and bound its time.
   */
  async flush(): Promise<void> {
    this.#flushed.abort();
    if (this.#isFailing) return;
    await this.#sending;
    this.#send();
    await this.#sending;
  }

  #send(): void {
    if (this.#sending !== null || this.#waitingCount === 0) return;
    this.#timer?.cancel();
    this.#timer = null;
    const count = this.#waitingCount;
    const spans = this.#waiting.finish();
    this.#waiting.reset();
    this.#waitingCount = 0;
    this.#sending = this.#sendWithRetries(spans)
      .then(
        (response) => this.#onAnswer(count, response),
        (error: Error) => this.#onFailure(count, error.message),
      )
      .finally(() => {
        this.#sending = null;
        const { clock } = this.#parts;
        if (this.#waitingCount >= SPANS_PER_REQUEST) this.#send();
        else if (this.#waitingCount > 0) {
          this.#timer = clock.setTimer(PAUSE_MS, () => this.#send());
        }
      });
  }

  async #sendWithRetries(spans: Uint8Array): Promise<ExportResponse> {
    const { clock, random, send } = this.#parts;
    const { signal } = this.#flushed;
    const backoff = new Backoff(RETRY_MS_MIN, random);
    const untilMs = clock.monotonicMs() + RETRY_FOR_MS;
    for (;;) {
      try {
        return await send(spans);
      } catch (error) {
        if (!(error instanceof ExportError) || error.retryMs === null || signal.aborted)
          throw error;
        const delayMs = Math.max(error.retryMs, backoff.nextMs(RETRY_MS_MAX));
        if (clock.monotonicMs() + delayMs > untilMs) throw error;
        this.#onFailure(0, error.message);
        await pause(clock, delayMs, signal);
      }
    }
  }

  #onAnswer(count: number, { partialSuccess }: ExportResponse): void {
    const { logger, address, sent } = this.#parts;
    const { rejectedSpans, message } = partialSuccess ?? { rejectedSpans: 0, message: "" };
    sent.increment(count - rejectedSpans);
    if (rejectedSpans > 0) {
      this.#onFailure(rejectedSpans, message);
      return;
    }
    if (this.#isFailing) logger.info("resumed exporting traces to the collector", { address });
    this.#isFailing = false;
  }

  /** Logs the first failure, and the next one only after a request has succeeded. */
  #onFailure(droppedCount: number, error: string): void {
    const { logger, address, dropped } = this.#parts;
    dropped.increment(droppedCount);
    if (this.#isFailing) return;
    this.#isFailing = true;
    logger.warn("failed to export traces to the collector", { address, error });
  }
}
