/**
 * Wraps a stream so that the gate can end it. The service is then told that its client went away,
 * and any further messages are dropped.
 */
import type { CallContext, EtcdError, StreamCall } from "../../api/index.ts";

export class GuardedStream implements StreamCall<unknown> {
  readonly #call: StreamCall<unknown>;
  readonly #onOver: () => void;
  readonly #standing: (() => EtcdError | null) | null;
  #abortListener: (() => void) | null = null;
  #isOver = false;
  #isRefused = false;

  /**
   * `onOver` is called once, however the stream ends. `standing` is called before each message; if
   * it returns an error, the stream ends with that.
   */
  constructor(
    call: StreamCall<unknown>,
    onOver: () => void,
    standing: (() => EtcdError | null) | null = null,
  ) {
    this.#call = call;
    this.#onOver = onOver;
    this.#standing = standing;
    call.onAbort(() => {
      this.#over();
      this.#abortListener?.();
    });
  }

  /** Ends the stream with an error on behalf of the service. */
  refuse(error: EtcdError): void {
    if (this.#isOver) return;
    this.#over();
    this.#isRefused = true;
    this.#call.fail(error);
    this.#abortListener?.();
  }

  get context(): CallContext {
    return this.#call.context;
  }

  get aborted(): boolean {
    return this.#isRefused || this.#call.aborted;
  }

  get queuedBytes(): number {
    return this.#call.queuedBytes;
  }

  send(response: unknown): boolean {
    return this.#mayGoOn() && this.#call.send(response);
  }

  sendEncoded(bytes: Uint8Array): boolean {
    return this.#mayGoOn() && this.#call.sendEncoded(bytes);
  }

  get sendPart(): StreamCall<unknown>["sendPart"] {
    return this.#call.sendPart === undefined ? undefined : this.sendPieces;
  }

  protected sendPieces(
    pieces: readonly Uint8Array[],
    restBytes: number,
    measuredBytes?: number,
  ): boolean {
    return this.#mayGoOn() && this.#call.sendPart!(pieces, restBytes, measuredBytes);
  }

  get measurePart(): StreamCall<unknown>["measurePart"] {
    return this.#call.measurePart;
  }

  end(): void {
    this.#over();
    if (!this.#isRefused) this.#call.end();
  }

  fail(error: EtcdError, request?: object): void {
    this.#over();
    if (!this.#isRefused) this.#call.fail(error, request);
  }

  onDrain(listener: () => void): void {
    this.#call.onDrain(() => {
      if (!this.#isRefused) listener();
    });
  }

  onAbort(listener: () => void): void {
    this.#abortListener = listener;
    if (this.aborted) listener();
  }

  #mayGoOn(): boolean {
    if (this.#isRefused || this.#standing === null) return !this.#isRefused;
    const refused = this.#standing();
    if (refused !== null) this.refuse(refused);
    return refused === null;
  }

  #over(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#onOver();
  }
}
