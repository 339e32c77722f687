/**
 * A streaming call without a duplex request body, which most runtimes lack. Each lease renewal is an HTTP request of
 * its own. A watch is a single HTTP request, with all messages that were sent at its start.
 */
import {
  type AnyMessage,
  EtcdError,
  errContextCanceled,
  GrpcCode,
  type RpcRow,
} from "../../api/index.ts";
import { pause } from "../../io/index.ts";
import type { OpenStream, StreamListener } from "../calls/caller.ts";
import type { OpenCall } from "../calls/open-calls.ts";
import type { CallOptions } from "../calls/options.ts";
import { Exchange, type Transport } from "./exchange.ts";
import { TransportError } from "./failures.ts";
import { encodeRequest, type GatewayRequest, WATCH_PATH } from "./gateway.ts";
import type { Member } from "./members.ts";

export class FetchStream implements OpenStream {
  readonly #transport: Transport;
  readonly #rpc: RpcRow;
  readonly #listener: StreamListener;
  readonly #requestOf: (body: string) => GatewayRequest;
  readonly #needsLeader: boolean;
  readonly #call: OpenCall;
  readonly #end = new AbortController();
  readonly #unsent: string[] = [];
  /** Member of the current exchange. */
  #member: Member | null = null;
  #isSending = false;
  #isWatching = false;
  #hasAllRequests = false;
  #resumed: Promise<void> | undefined;
  #resume = (): void => {};

  /** `requestOf` adds the current token and the options of the call to a body. */
  constructor(
    transport: Transport,
    rpc: RpcRow,
    listener: StreamListener,
    options: CallOptions,
    requestOf: (body: string) => GatewayRequest,
  ) {
    this.#transport = transport;
    this.#rpc = rpc;
    this.#listener = listener;
    this.#requestOf = requestOf;
    this.#needsLeader = options.awaitsLeader === true;
    this.#call = transport.calls.begin(options, (error) => this.#close(error));
  }

  send(request: unknown): boolean {
    if (this.#isWatching) {
      const message = "over fetch, an open watch accepts no further requests";
      this.#call.endEarly(new EtcdError(GrpcCode.Unimplemented, message));
    }
    if (!this.#call.isOpen) return false;
    try {
      this.#unsent.push(encodeRequest(this.#rpc, request));
    } catch (error) {
      this.#call.endEarly(error as EtcdError);
      return false;
    }
    if (!this.#isSending) this.#sendAll().catch((error: EtcdError) => this.#call.endEarly(error));
    return true;
  }

  endSending(): void {
    this.#hasAllRequests = true;
    if (!this.#isSending && this.#call.end()) this.#close(null);
  }

  cancel(): void {
    this.#call.endEarly(errContextCanceled);
  }

  pause(): void {
    this.#resumed ??= new Promise((resolve) => {
      this.#resume = resolve;
    });
  }

  resume(): void {
    this.#resumed = undefined;
    this.#resume();
  }

  doubt(): void {
    if (this.#member !== null) this.#transport.members.doubt(this.#member);
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    if (this.#rpc.path === WATCH_PATH) {
      await pause(this.#transport.clock, 0);
      this.#isWatching = true;
      await this.#exchange(this.#unsent.splice(0).join("\n"));
    }
    while (this.#unsent.length > 0) await this.#exchange(this.#unsent.shift()!);
    this.#isSending = false;
    if (this.#hasAllRequests) this.endSending();
  }

  /** Every stream is safe to repeat, so it moves on from members that cannot be reached. */
  async #exchange(body: string): Promise<void> {
    const { members, gateway } = this.#transport;
    const deadline = { atMs: Number.POSITIVE_INFINITY, signal: this.#end.signal };
    // Browsers delay all WebSockets after failed handshakes, and a probe also finds out about the leader.
    const needs = { leader: this.#needsLeader, proof: gateway.isBrowser && this.#isWatching };
    const onMessage = (message: AnyMessage) => {
      this.#listener.onMessage(message as never);
      return this.#resumed;
    };
    for (let attempt = 0; ; attempt++) {
      this.#member = await members.pick(needs, deadline);
      const request = this.#requestOf(body);
      const exchange = new Exchange(this.#transport, this.#member, request, deadline, onMessage);
      const error = await exchange.outcome;
      this.#member = null;
      if (error === null) return;
      const isUnreachable = error instanceof TransportError && error.code === GrpcCode.Unavailable;
      if (!isUnreachable || exchange.hasMessage || attempt >= members.count) throw error;
    }
  }

  #close(error: EtcdError | null): void {
    this.#end.abort();
    this.resume();
    this.#listener.onClose(error);
  }
}
