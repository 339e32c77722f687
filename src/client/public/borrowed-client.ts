/** A client that uses the connections of another one, and whose `close` cancels only its own calls. */
import { ClosedError, type OpenStream, type StreamListener } from "../calls/caller.ts";
import type { CallOptions } from "../calls/options.ts";
import { EtcdClient } from "../etcd-client.ts";

interface OwnCalls {
  isClosed: boolean;
  readonly cancelers: Set<() => void>;
}

export class BorrowedClient extends EtcdClient {
  readonly #calls: OwnCalls = { isClosed: false, cancelers: new Set() };

  constructor(owner: EtcdClient) {
    super(owner);
    this.locksKeepAlive = owner.locksKeepAlive;
  }

  override signalOf(signal: AbortSignal | undefined): AbortSignal {
    return new CallSignal(this.#calls, signal) as unknown as AbortSignal;
  }

  override unary<Response>(
    path: string,
    request: unknown,
    options?: CallOptions,
  ): Promise<Response> {
    return super.unary(path, request, { ...options, signal: this.signalOf(options?.signal) });
  }

  override stream(
    path: string,
    listener: StreamListener,
    options?: CallOptions,
  ): Promise<OpenStream> {
    // The owner of a stream would retry after a mere cancellation.
    if (this.#calls.isClosed) return Promise.reject(new ClosedError());
    return super.stream(path, listener, { ...options, signal: this.signalOf(options?.signal) });
  }

  override close(): void {
    this.#calls.isClosed = true;
    for (const cancel of this.#calls.cancelers) cancel();
    this.#calls.cancelers.clear();
  }
}

/**
 * The part of `AbortSignal` that the socket transport uses. A real signal is too slow to create for each call, and a
 * shared one searches all of its listeners whenever it gets another.
 */
class CallSignal {
  readonly #calls: OwnCalls;
  readonly #given: AbortSignal | undefined;

  constructor(calls: OwnCalls, given: AbortSignal | undefined) {
    this.#calls = calls;
    this.#given = given;
  }

  get aborted(): boolean {
    return this.#calls.isClosed || this.#given?.aborted === true;
  }

  get reason(): unknown {
    return this.#given?.reason;
  }

  addEventListener(type: "abort", listener: () => void): void {
    this.#calls.cancelers.add(listener);
    this.#given?.addEventListener(type, listener);
  }

  removeEventListener(type: "abort", listener: () => void): void {
    this.#calls.cancelers.delete(listener);
    this.#given?.removeEventListener(type, listener);
  }
}
