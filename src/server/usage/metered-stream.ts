/** Wraps a stream, and reports what it sends: in portions while it runs, and the rest when it ends. */
import {
  EncodedMessage,
  type RequestStream,
  type StreamCall,
  type WatchRequest,
} from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import { GuardedStream } from "../requests/guarded-stream.ts";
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

export class MeteredStream extends GuardedStream {
  readonly #meter: Meter;

  constructor(
    call: StreamCall<unknown>,
    clock: Clock,
    isTimed: boolean,
    report: (use: Use) => void,
  ) {
    const meter = new Meter(report);
    // The duration of some streams says nothing about their cost.
    const startMs = clock.monotonicMs();
    super(call, () => meter.flush(isTimed ? (clock.monotonicMs() - startMs) / 1000 : 0));
    this.#meter = meter;
  }

  override send(response: unknown): boolean {
    if (response instanceof EncodedMessage) this.#meter.keys += response.keyCount;
    this.#meter.count(
      responseBytes((response as { range_response?: object }).range_response ?? response),
    );
    return super.send(response);
  }

  override sendEncoded(bytes: Uint8Array): boolean {
    this.#meter.count(bytes.length);
    return super.sendEncoded(bytes);
  }

  protected override sendPieces(
    pieces: readonly Uint8Array[],
    restBytes: number,
    measuredBytes?: number,
  ): boolean {
    let bytes = 0;
    for (const piece of pieces) bytes += piece.length;
    this.#meter.count(bytes);
    return super.sendPieces(pieces, restBytes, measuredBytes);
  }
}

class Meter {
  keys = 0;
  readonly #report: (use: Use) => void;
  #calls = 1;
  #bytes = 0;
  #messages = 0;

  constructor(report: (use: Use) => void) {
    this.#report = report;
  }

  count(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes >= PORTION_BYTES || ++this.#messages >= PORTION_MESSAGES) this.flush(0);
  }

  flush(seconds: number): void {
    this.#report({ calls: this.#calls, keys: this.keys, bytes: this.#bytes, seconds });
    this.#calls = this.keys = this.#bytes = this.#messages = 0;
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
