/** The handlers of a proxy's methods: each call goes to the cluster, alone or together with others. */
import {
  type CallContext,
  EtcdError,
  encodeRangeRequest,
  encodeRangeResponse,
  type LeaseKeepAliveRequest,
  type LeaseKeepAliveResponseInit,
  type MemberListResponseInit,
  type MethodHandler,
  type MethodRow,
  ObservedCall,
  ProtoWriter,
  type RangeRequest,
  type RangeResponse,
  type RequestStream,
  type StreamCall,
  type UnaryCall,
  type WatchRequest,
} from "../../../api/index.ts";
import { latin1Text } from "../../../base/bytes.ts";
import type { CallOptions, Client, OpenStream } from "../../../client/index.ts";
import type { Background, Clock } from "../../../io/index.ts";
import { ProxyCounters } from "./counters.ts";
import { LeaseRenewals } from "./lease-renewals.ts";
import { Namespace } from "./namespace.ts";
import { ReadCache } from "./read-cache.ts";
import { WatchHub } from "./watch-hub.ts";
import { type ProxiedResponse, WatchStream } from "./watch-stream.ts";

export interface ProxyOptions {
  readonly client: Client;
  readonly clock: Clock;
  readonly background: Background;
  /** Prefix that is added to every key, or empty. */
  readonly namespace: Uint8Array;
  /** Serializable reads never go back in time, also when another member answers. */
  readonly isOrdered: boolean;
  /** Member list for clients; null for the cluster's own. */
  readonly members: () => MemberListResponseInit | null;
}

const RANGE = "/etcdserverpb.KV/Range";
const WATCH = "/etcdserverpb.Watch/Watch";
const KEEP_ALIVE = "/etcdserverpb.Lease/LeaseKeepAlive";
const MEMBER_LIST = "/etcdserverpb.Cluster/MemberList";

/** State that clients of one kind and with one token share, as long as one of them has a stream. */
interface Shared {
  readonly hub: WatchHub;
  readonly renewals: LeaseRenewals;
  readonly close: () => void;
  streams: number;
}

export class GrpcProxy {
  readonly counters = new ProxyCounters();
  readonly #options: ProxyOptions;
  readonly #space: Namespace;
  readonly #cache: ReadCache;
  readonly #shared = new Map<string, Shared>();

  constructor(options: ProxyOptions) {
    this.#options = options;
    this.#space = new Namespace(options.namespace);
    this.#cache = new ReadCache(options.clock, this.counters);
  }

  handlerOf(row: MethodRow): MethodHandler {
    if (row.path === WATCH) return this.#watch as MethodHandler;
    if (row.path === KEEP_ALIVE) return this.#keepAlive as MethodHandler;
    if (row.serverStream) return this.#serverStream(row) as MethodHandler;
    const forward = this.#unary(row);
    if (row.path === RANGE) return this.#range(forward) as MethodHandler;
    if (row.path === MEMBER_LIST) return this.#memberList(forward) as MethodHandler;
    return forward as MethodHandler;
  }

  #unary(row: MethodRow) {
    const { client } = this.#options;
    const isWrite = !row.isRead;
    return (request: unknown, call: UnaryCall<unknown>): void => {
      if (isWrite) this.#cache.noteWrite();
      const abort = new AbortController();
      call.onAbort(() => abort.abort());
      const options = { ...this.#callOptions(call.context), signal: abort.signal };
      const sent = this.#space.request(row.path, request);
      client.unary(row.path, sent, options).then(
        (response) => {
          if (isWrite) this.#cache.noteWrite();
          if (!call.aborted) call.succeed(this.#space.response(row.path, response));
        },
        (error) => {
          if (isWrite) this.#cache.noteWrite();
          if (!call.aborted) call.fail(errorOf(error));
        },
      );
    };
  }

  #range(forward: (request: unknown, call: UnaryCall<unknown>) => void) {
    return (request: RangeRequest, call: UnaryCall<unknown>): void => {
      if (!request.serializable || this.#options.isOrdered) {
        forward({ ...request, serializable: false }, call);
        return;
      }
      const question = `${call.context.token ?? ""} ${textOf(request)}`;
      const known = this.#cache.find(question);
      if (known !== undefined) {
        call.succeed(known);
        return;
      }
      const { writes } = this.#cache;
      const keep = (response: object, error: EtcdError | null): void => {
        if (error !== null) return;
        this.#cache.keep(question, response, sizeOf(response as RangeResponse), writes);
      };
      forward(request, new ObservedCall(call, keep));
    };
  }

  #memberList(forward: (request: unknown, call: UnaryCall<unknown>) => void) {
    return (request: unknown, call: UnaryCall<unknown>): void => {
      const members = this.#options.members();
      if (members === null) forward(request, call);
      else call.succeed(members);
    };
  }

  /** A client that reads slowly makes the cluster send slowly. */
  #serverStream(row: MethodRow) {
    return (request: unknown, call: StreamCall<unknown>): void => {
      let stream: OpenStream | null = null;
      const listener = {
        onMessage: (response: unknown) => {
          if (!call.send(this.#space.response(row.path, response))) stream?.pause();
        },
        onClose: (error: EtcdError | null) => {
          if (call.aborted) return;
          if (error === null) call.end();
          else call.fail(error);
        },
      };
      call.onDrain(() => stream?.resume());
      call.onAbort(() => stream?.cancel());
      const options = this.#callOptions(call.context);
      this.#options.client.stream(row.path, listener, options).then(
        (opened) => {
          stream = opened;
          if (call.aborted) opened.cancel();
          opened.send(this.#space.request(row.path, request));
          opened.endSending();
        },
        (error) => call.fail(errorOf(error)),
      );
    };
  }

  #watch = (requests: RequestStream<WatchRequest>, call: StreamCall<ProxiedResponse>): void => {
    const { shared, release } = this.#share(call.context);
    new WatchStream(shared.hub, this.#space, requests, call, release);
  };

  #keepAlive = (
    requests: RequestStream<LeaseKeepAliveRequest>,
    call: StreamCall<LeaseKeepAliveResponseInit>,
  ): void => {
    const { shared, release } = this.#share(call.context);
    let [waiting, hasEnded, isClosed] = [0, false, false];
    const close = (finish: () => void): void => {
      if (isClosed) return;
      isClosed = true;
      finish();
      release();
    };
    const endWhenAnswered = (): void => {
      if (hasEnded && waiting === 0) close(() => call.end());
    };
    call.onAbort(() => close(() => {}));
    requests.onEnd(() => {
      hasEnded = true;
      endWhenAnswered();
    });
    requests.onMessage(({ ID }) => {
      waiting++;
      shared.renewals.renew(ID, (answer) => {
        waiting--;
        if (answer instanceof EtcdError) close(() => call.fail(answer));
        else if (!isClosed) call.send(answer);
        endWhenAnswered();
      });
    });
  };

  /** `release` is to be called once, when the stream has ended. */
  #share({ token, isCairnClient }: CallContext): {
    readonly shared: Shared;
    readonly release: () => void;
  } {
    const { client, clock, background } = this.#options;
    const key = JSON.stringify([token, isCairnClient]);
    let shared = this.#shared.get(key);
    if (shared === undefined) {
      const watch = client.watchWith(token, !isCairnClient);
      const options = token === null ? {} : { token };
      const renewals = new LeaseRenewals(clock, (listener) =>
        client.stream(KEEP_ALIVE, listener, options),
      );
      const close = (): void => {
        watch.close();
        renewals.close();
      };
      shared = { hub: new WatchHub(watch, this.counters, background), renewals, close, streams: 0 };
      this.#shared.set(key, shared);
    }
    const own = shared;
    own.streams++;
    const release = (): void => {
      if (--own.streams > 0) return;
      this.#shared.delete(key);
      own.close();
    };
    return { shared: own, release };
  }

  #callOptions({ token, deadlineMs, requireLeader }: CallContext): CallOptions {
    const timeoutMs = deadlineMs - this.#options.clock.monotonicMs();
    return {
      ...(token === null ? {} : { token }),
      ...(deadlineMs === Number.POSITIVE_INFINITY ? {} : { timeoutMs }),
      requireLeader,
    };
  }
}

function errorOf(error: unknown): EtcdError {
  if (error instanceof EtcdError) return error;
  throw error;
}

function textOf(request: RangeRequest): string {
  const writer = new ProtoWriter();
  encodeRangeRequest(writer, request);
  return latin1Text(writer.finish());
}

function sizeOf(response: RangeResponse): number {
  const writer = new ProtoWriter();
  encodeRangeResponse(writer, response);
  return writer.position;
}
