/** Wraps a stream, and reports what it sends: in portions while it runs, and the rest when it ends. */
import {
  type CallContext,
  EncodedMessage,
  type EtcdError,
  type RequestStream,
  type StreamCall,
  type WatchRequest,
} from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import { responseBytes } from "./call-subject.ts";

export interface Use {
  readonly calls: number;
  readonly keys: number;
  readonly bytes: number;
  readonly seconds: number;
}

/** A report costs more than a message, so it waits for this many bytes or messages. */
const PORTION_BYTES = 64 * 1024;
const PORTION_MESSAGES = 256;

export class MeteredStream implements StreamCall<unknown> {
  readonly context: CallContext;
  readonly #call: StreamCall<unknown>;
  readonly #clock: Clock;
  readonly #report: (use: Use) => void;
  /** NaN if the duration of the stream says nothing about its cost. */
  readonly #startMs: number;
  #calls = 1;
  #keys = 0;
  #bytes = 0;
  #messages = 0;
  #isOver = false;

  constructor(
    call: StreamCall<unknown>,
    clock: Clock,
    isTimed: boolean,
    report: (use: Use) => void,
  ) {
    this.context = call.context;
    this.#call = call;
    this.#clock = clock;
    this.#report = report;
    this.#startMs = isTimed ? clock.monotonicMs() : Number.NaN;
  }

  get aborted(): boolean {
    return this.#call.aborted;
  }

  get queuedBytes(): number {
    return this.#call.queuedBytes;
  }

  send(response: unknown): boolean {
    if (response instanceof EncodedMessage) this.#keys += response.keyCount;
    this.#count(
      responseBytes((response as { range_response?: object }).range_response ?? response),
    );
    return this.#call.send(response);
  }

  sendEncoded(bytes: Uint8Array): boolean {
    this.#count(bytes.length);
    return this.#call.sendEncoded(bytes);
  }

  get sendPart(): StreamCall<unknown>["sendPart"] {
    return this.#call.sendPart === undefined ? undefined : this.#sendPart;
  }

  #sendPart(pieces: readonly Uint8Array[], restBytes: number, measuredBytes?: number): boolean {
    let bytes = 0;
    for (const piece of pieces) bytes += piece.length;
    this.#count(bytes);
    return this.#call.sendPart!(pieces, restBytes, measuredBytes);
  }

  get measurePart(): StreamCall<unknown>["measurePart"] {
    return this.#call.measurePart;
  }

  end(): void {
    this.#finish();
    this.#call.end();
  }

  fail(error: EtcdError): void {
    this.#finish();
    this.#call.fail(error);
  }

  onDrain(listener: () => void): void {
    this.#call.onDrain(listener);
  }

  onAbort(listener: () => void): void {
    this.#call.onAbort(() => {
      this.#finish();
      listener();
    });
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes >= PORTION_BYTES || ++this.#messages >= PORTION_MESSAGES) this.#flush(0);
  }

  #finish(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#flush((this.#clock.monotonicMs() - this.#startMs) / 1000 || 0);
  }

  #flush(seconds: number): void {
    this.#report({ calls: this.#calls, keys: this.#keys, bytes: this.#bytes, seconds });
    this.#calls = this.#keys = this.#bytes = this.#messages = 0;
  }
}

/** Passes on the requests of a watch stream, and tells `onKey` the key of each new watcher. */
export function observeWatches(
  requests: RequestStream<WatchRequest>,
  onKey: (key: Uint8Array) => void,
): RequestStream<WatchRequest> {
  return {
    onMessage: (listener) =>
      requests.onMessage((request) => {
        if (request.create_request) onKey(request.create_request.key);
        listener(request);
      }),
    onEnd: (listener) => requests.onEnd(listener),
    pause: () => requests.pause(),
    resume: () => requests.resume(),
  };
}
