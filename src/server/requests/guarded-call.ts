/** Wraps a unary call so that the gate can fail it. A later response of the service is dropped. */
import type { CallContext, EtcdError, UnaryCall } from "../../api/index.ts";

export class GuardedCall implements UnaryCall<unknown> {
  readonly #call: UnaryCall<unknown>;
  readonly #onOver: () => void;
  #abortListener: (() => void) | null = null;
  #isRefused = false;

  /** `onOver` is called however the call ends. */
  constructor(call: UnaryCall<unknown>, onOver: () => void) {
    this.#call = call;
    this.#onOver = onOver;
    call.onAbort(() => {
      onOver();
      this.#abortListener?.();
    });
  }

  /** Fails the call on behalf of the service. */
  refuse(error: EtcdError): void {
    this.fail(error);
    this.#isRefused = true;
    this.#abortListener?.();
  }

  get context(): CallContext {
    return this.#call.context;
  }

  get aborted(): boolean {
    return this.#isRefused || this.#call.aborted;
  }

  get arrivedMs(): number | undefined {
    return this.#call.arrivedMs;
  }

  keepRequest(request: object): void {
    this.#call.keepRequest?.(request);
  }

  succeed(response: unknown): void {
    this.#onOver();
    if (!this.#isRefused) this.#call.succeed(response);
  }

  fail(error: EtcdError): void {
    this.#onOver();
    if (!this.#isRefused) this.#call.fail(error);
  }

  onAbort(listener: () => void): void {
    this.#abortListener = listener;
    if (this.aborted) listener();
  }
}
