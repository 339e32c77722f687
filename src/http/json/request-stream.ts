/**
 * Reads the requests of a bidirectional call: JSON objects one after the other in a body that may
 * stay open. As in etcd 3.4 and 3.5, an invalid first request fails the call, and a later one only ends
 * the requests. While the service has paused, nothing more is read.
 */
import {
  EtcdError,
  errUnfinishedRequests,
  type RequestMeter,
  type RequestStream,
} from "../../api/index.ts";
import { decodeJsonText } from "../../api/json/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import type { StepRunner } from "../fetch/streamed-response.ts";
import type { MethodCounter } from "./call-counters.ts";
import type { HeldBytes } from "./held-bytes.ts";
import { JsonSplitter, splitterParts } from "./json-splitter.ts";

/** Budget units for passing one request to the service, however short it is. */
const REQUEST_UNITS = 5;

export interface RequestStreamParts {
  readonly bytesMax: number;
  readonly held: HeldBytes;
  readonly counter: MethodCounter;
  readonly run: StepRunner;
  /** Returns the meter for one request. */
  readonly meter: () => RequestMeter;
  /** Ends the call. */
  readonly refuse: (error: EtcdError) => void;
}

export class JsonRequestStream implements RequestStream<unknown> {
  readonly #requestType: string;
  readonly #parts: RequestStreamParts;
  readonly #splitter: JsonSplitter;
  #messageListener: ((request: unknown) => void) | null = null;
  #endListener: (() => void) | null = null;
  #paused = false;
  #resumed: (() => void) | null = null;
  #stopped = false;
  #isFirst = true;
  #reader: { cancel(): Promise<void> } | null = null;

  constructor(requestType: string, parts: RequestStreamParts) {
    this.#requestType = requestType;
    this.#parts = parts;
    this.#splitter = new JsonSplitter(parts.bytesMax);
  }

  onMessage(listener: (request: unknown) => void): void {
    this.#messageListener = listener;
  }

  onEnd(listener: () => void): void {
    this.#endListener = listener;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    const resumed = this.#resumed;
    this.#resumed = null;
    resumed?.();
  }

  /** Stops delivering, because the call has ended. */
  stop(): void {
    this.#stopped = true;
    this.#reader?.cancel().catch(() => {});
    this.resume();
  }

  /** Reads the body to its end. The service must have its listeners in place. */
  async run(body: ReadableStream<Uint8Array> | null): Promise<void> {
    if (body !== null) await this.#read(body);
    this.#parts.held.set(0);
    if (!this.#stopped) this.#endListener?.();
  }

  async #read(body: ReadableStream<Uint8Array>): Promise<void> {
    const { held, refuse } = this.#parts;
    const reader = body.getReader();
    this.#reader = reader;
    while (!this.#stopped && !this.#splitter.ended) {
      // If the connection breaks, the call is told by the request's signal.
      const chunk = await reader.read().catch(() => null);
      if (chunk === null) this.#stopped = true;
      if (chunk === null || chunk.done) break;
      if (!held.set(this.#splitter.waitingLength + chunk.value.length)) {
        refuse(errUnfinishedRequests);
        break;
      }
      if (!(await this.#deliver(chunk.value))) break;
      held.set(this.#splitter.waitingLength);
    }
    reader.cancel().catch(() => {});
  }

  /** Delivers the requests that a chunk completes. Returns false if one of them is invalid. */
  async #deliver(chunk: Uint8Array): Promise<boolean> {
    const { run, counter, held, refuse } = this.#parts;
    for (const part of splitterParts(chunk)) {
      for (const text of await run(this.#splitter.pushBytes(part))) {
        held.setComplete(true);
        const request = await run(this.#decode(text));
        held.setComplete(false);
        if (this.#paused) await new Promise<void>((resolve) => (this.#resumed = resolve));
        const isError = request instanceof EtcdError;
        if (isError && (this.#isFirst || request === errUnfinishedRequests)) refuse(request);
        if (this.#stopped || isError) return false;
        this.#isFirst = false;
        counter.receive();
        this.#messageListener?.(request);
      }
    }
    return true;
  }

  #decode(text: string): Steps<object | EtcdError> {
    budget.spend(REQUEST_UNITS);
    return decodeJsonText(this.#requestType, text, this.#parts.meter());
  }
}
