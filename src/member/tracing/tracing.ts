/** The tracing of one member: its tracer, and the way of the spans to a collector. */
import { EtcdError, encoded } from "../../api/index.ts";
import { concatBytes } from "../../base/bytes.ts";
import { Counter } from "../../base/metrics.ts";
import { type AttemptFailure, Client, type ClientMethod } from "../../client/index.ts";
import type { Clock, Logger, Random } from "../../io/index.ts";
import { ExportError } from "./export-error.ts";
import {
  decodeExportResponse,
  type ExportRequestInit,
  type ExportResponse,
  encodeExportRequest,
  encodeScopeSpans,
} from "./generated/messages.ts";
import { SpanExporter } from "./span-exporter.ts";
import { Tracer } from "./tracer.ts";

/** Covers the wait for a connection, too. */
const SEND_TIMEOUT_MS = 10_000;
/** A member that ends does not wait longer for its collector. */
const LAST_SEND_TIMEOUT_MS = 1000;
const SCOPE = encoded(encodeScopeSpans, { scope: { name: "cairn" } });

const EXPORT: ClientMethod = {
  path: "/opentelemetry.proto.collector.trace.v1.TraceService/Export",
  isRead: false,
  encodeRequest: encodeExportRequest as ClientMethod["encodeRequest"],
  decodeResponse: decodeExportResponse,
};

export interface TracingOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Endpoint of the collector. */
  readonly address: string;
  readonly samplesPerMillion: number;
  /** Attributes that name the process, such as service.name. */
  readonly resource: ReadonlyMap<string, string>;
}

export class Tracing {
  readonly tracer: Tracer;
  readonly sentSpans = new Counter();
  readonly droppedSpans = new Counter();
  readonly #clock: Clock;
  readonly #client: Client;
  readonly #exporter: SpanExporter;

  constructor(options: TracingOptions) {
    const { clock, random, logger, address, samplesPerMillion } = options;
    /** The latest failed attempt. The client's error says only that time is up. */
    let failure: AttemptFailure | undefined;
    this.#clock = clock;
    this.#client = new Client({
      clock,
      endpoints: [address],
      onAttemptFailed: (attempt) => {
        failure = attempt;
      },
    });
    const attributes = [...options.resource].map(([key, text]) => ({ key, value: { text } }));
    const send = async (spans: Uint8Array): Promise<ExportResponse> => {
      const scopeSpans = concatBytes([SCOPE, spans]);
      const request: ExportRequestInit = {
        resourceSpans: { resource: { attributes }, scopeSpans },
      };
      try {
        const limit = { timeoutMs: SEND_TIMEOUT_MS };
        return await this.#client.callMethod<ExportResponse>(EXPORT, request, limit);
      } catch (error) {
        throw error instanceof EtcdError && failure ? new ExportError(failure) : error;
      }
    };
    const { sentSpans: sent, droppedSpans: dropped } = this;
    this.#exporter = new SpanExporter({ clock, random, logger, address, send, sent, dropped });
    this.tracer = new Tracer({
      clock,
      random,
      samplesPerMillion,
      onSpan: (span) => this.#exporter.add(span),
    });
  }

  /** Sends what waits, if that is done soon. To be called after the last call has ended. */
  async stop(): Promise<void> {
    await new Promise<void>((done) => {
      const timer = this.#clock.setTimer(LAST_SEND_TIMEOUT_MS, done);
      void this.#exporter.flush().then(() => {
        timer.cancel();
        done();
      });
    });
    this.#client.close();
  }
}
