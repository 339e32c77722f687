/**
 * Answers of a streaming call to a member in the same process. The service may send within a turn of its own, so
 * messages are delivered in a later one, where the listener can make and end calls.
 */
import {
  type CallContext,
  type EtcdError,
  encodedPieces,
  type MethodRow,
  type RequestStream,
  type StreamCall,
} from "../../api/index.ts";
import { budget } from "../../base/budget.ts";
import type { Clock } from "../../io/index.ts";
import type { StreamListener } from "../calls/caller.ts";
import type { OpenCall } from "../calls/open-calls.ts";
import { type EncodedResponse, type ResponseForm, responseIn } from "./member-messages.ts";

/**
 * Units of the budget for what a caller in this process does with a response. That work runs after
 * the current step, so it is charged in advance, to the step that wakes the caller.
 */
export const CONTINUATION_UNITS = 50;

/** Queued answers above this size make the service wait. */
const QUEUED_BYTES_MAX = 64 * 1024;

export class MemberStream implements StreamCall<unknown> {
  readonly context: CallContext;
  queuedBytes = 0;
  readonly sendPart: StreamCall<unknown>["sendPart"];
  readonly #method: MethodRow;
  readonly #listener: StreamListener;
  readonly #clock: Clock;
  readonly #open: OpenCall;
  readonly #form: ResponseForm;
  #queue: EncodedResponse[] = [];
  #isPaused = false;
  #isFull = false;
  #isDelivering = false;
  /** Outcome that the service has given; undefined before. */
  #outcome: EtcdError | null | undefined;
  #onDrain = () => {};
  #onAbort = () => {};

  constructor(
    method: MethodRow,
    context: CallContext,
    listener: StreamListener,
    clock: Clock,
    open: OpenCall,
    form: ResponseForm,
  ) {
    this.#method = method;
    this.context = context;
    this.#listener = listener;
    this.#clock = clock;
    this.#open = open;
    this.#form = form;
    this.sendPart = form === "encoded" ? this.#sendPieces.bind(this) : undefined;
  }

  get aborted(): boolean {
    return !this.#open.isOpen;
  }

  send(response: unknown): boolean {
    return this.#sendPieces(encodedPieces(this.#method.encodeResponse, response));
  }

  sendEncoded(bytes: Uint8Array): boolean {
    return this.#sendPieces([bytes]);
  }

  #sendPieces(pieces: readonly Uint8Array[], restBytes = 0): boolean {
    if (this.aborted || this.#outcome !== undefined) return true;
    this.#queue.push({ pieces, restBytes });
    for (const piece of pieces) this.queuedBytes += piece.length;
    this.#isFull = this.queuedBytes > QUEUED_BYTES_MAX;
    this.#deliverSoon();
    return !this.#isFull;
  }

  end(): void {
    this.#finish(null);
  }

  fail(error: EtcdError): void {
    this.#finish(error);
  }

  onDrain(listener: () => void): void {
    this.#onDrain = listener;
  }

  onAbort(listener: () => void): void {
    this.#onAbort = listener;
  }

  /** Tells both sides that the call has ended before its outcome. */
  abort(error: EtcdError): void {
    this.#queue = [];
    this.#onAbort();
    this.#listener.onClose(error);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#deliverSoon();
  }

  #finish(outcome: EtcdError | null): void {
    this.#outcome ??= outcome;
    this.#deliverSoon();
  }

  #deliverSoon(): void {
    if (this.#isDelivering || this.#isPaused) return;
    this.#isDelivering = true;
    budget.spend(CONTINUATION_UNITS);
    this.#clock.soon(() => {
      this.#isDelivering = false;
      this.#deliver();
    });
  }

  #deliver(): void {
    const messages = this.#queue;
    this.#queue = [];
    for (let at = 0; at < messages.length; at++) {
      if (this.aborted) return;
      if (this.#isPaused) {
        this.#queue = [...messages.slice(at), ...this.#queue];
        return;
      }
      for (const piece of messages[at]!.pieces) this.queuedBytes -= piece.length;
      this.#listener.onMessage(responseIn(this.#form, this.#method, messages[at]!) as never);
    }
    if (this.#outcome !== undefined) {
      if (this.#open.end()) this.#listener.onClose(this.#outcome);
    } else if (this.#isFull) {
      this.#isFull = false;
      this.#onDrain();
    }
  }
}

/** Requests of a streaming call. They wait until the service listens, and while it has paused them. */
export class MemberRequests implements RequestStream<unknown> {
  readonly #waiting: unknown[] = [];
  #isPaused = false;
  #isEnded = false;
  #onMessage: ((request: unknown) => void) | null = null;
  #onEnd = () => {};

  push(request: unknown): boolean {
    this.#waiting.push(request);
    this.#deliver();
    return !this.#isPaused;
  }

  end(): void {
    this.#isEnded = true;
    this.#deliver();
  }

  onMessage(listener: (request: unknown) => void): void {
    this.#onMessage = listener;
    this.#deliver();
  }

  onEnd(listener: () => void): void {
    this.#onEnd = listener;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#deliver();
  }

  #deliver(): void {
    if (this.#onMessage === null) return;
    while (!this.#isPaused && this.#waiting.length > 0) this.#onMessage(this.#waiting.shift());
    if (!this.#isEnded || this.#waiting.length > 0) return;
    this.#isEnded = false;
    this.#onEnd();
  }
}
