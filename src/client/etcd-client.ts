/** Typed services of etcd, over any way to make calls. */
import type { Caller, Observed, OpenStream, StreamListener } from "./calls/caller.ts";
import { type CallsOf, callsOf } from "./calls/calls.ts";
import type { CallOptions } from "./calls/options.ts";

/** Is told of each unary call when it begins. */
export type CallListener = (path: string, request: unknown, response: Promise<unknown>) => void;

export class EtcdClient implements Caller {
  readonly kv: CallsOf<"kv">;
  readonly cluster: CallsOf<"cluster">;
  readonly maintenance: CallsOf<"maintenance">;
  readonly auth: CallsOf<"auth">;
  readonly lock: CallsOf<"lock">;
  readonly election: CallsOf<"election">;
  readonly settings: CallsOf<"settings">;
  readonly lease: CallsOf<"lease">;
  readonly history: CallsOf<"history">;
  /** Whether a held lock keeps the program running. */
  locksKeepAlive = false;
  readonly listeners = new Set<CallListener>();
  readonly #caller: Caller;

  constructor(caller: Caller) {
    this.#caller = caller;
    const calls = callsOf(this);
    this.kv = calls;
    this.cluster = calls;
    this.maintenance = calls;
    this.auth = calls;
    this.lock = calls;
    this.election = calls;
    this.settings = calls;
    this.lease = calls;
    this.history = calls;
  }

  get clock() {
    return this.#caller.clock;
  }

  get observed(): Observed | undefined {
    return this.#caller.observed;
  }

  /** Returns the signal that cancels a call to which the program has passed this one. @internal */
  signalOf(signal: AbortSignal | undefined): AbortSignal | undefined {
    return signal;
  }

  /** Makes any call by its path, to pass on the calls of other clients. */
  unary<Response>(path: string, request: unknown, options?: CallOptions): Promise<Response> {
    const response = this.#caller.unary<Response>(path, request, options);
    for (const listener of this.listeners) listener(path, request, response);
    return response;
  }

  stream(path: string, listener: StreamListener, options?: CallOptions): Promise<OpenStream> {
    return this.#caller.stream(path, listener, options);
  }

  close(): void {
    this.#caller.close();
  }
}
