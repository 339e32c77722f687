/** Makes calls to a cluster with `fetch`, through the JSON gateway that cairn and etcd both have. */
import {
  type AnyMessage,
  AppliedWriteError,
  EtcdError,
  GrpcCode,
  type RequestOpInit,
  type RpcRow,
  type TxnRequestInit,
  type TxnResponse,
} from "../../api/index.ts";
import { pause } from "../../io/index.ts";
import { authenticate } from "../calls/authenticate.ts";
import {
  errUnsafeRetry,
  inDoubt,
  isTokenError,
  type OpenStream,
  rpcOf,
  type StreamListener,
  UnsentError,
} from "../calls/caller.ts";
import { ClusterCaller, type Deadline, type LogIn, REFUSALS } from "../calls/cluster-caller.ts";
import { endpointOf } from "../calls/endpoint.ts";
import { PROBE_KEY } from "../calls/idempotent-write.ts";
import { mayRepeat } from "../calls/may-repeat.ts";
import { OpenCalls } from "../calls/open-calls.ts";
import type { CallOptions, ClientOptions, Fetch } from "../calls/options.ts";
import { Exchange, type Transport } from "./exchange.ts";
import { TransportError } from "./failures.ts";
import { FetchStream } from "./fetch-stream.ts";
import { encodeRequest, errNeedsFetch, Gateway, type GatewayRequest } from "./gateway.ts";
import { guardedWrite, OPERATION_NAMES, readBefore } from "./guarded-write.ts";
import { fromJson } from "./json-messages.ts";
import { Member, Members } from "./members.ts";

/** Maximum time for which a call waits for the login of another one, which may have been canceled. */
const LOG_IN_WAIT_MS = 2000;
const POLL_MS = 10;
const UNSERVED: readonly number[] = [GrpcCode.Unavailable, GrpcCode.ResourceExhausted];

interface EncodedRequest {
  readonly body: string;
  /** True if the request cannot change the store. */
  readonly isRead: boolean;
}

export class FetchCaller extends ClusterCaller<RpcRow, EncodedRequest, AnyMessage> {
  protected readonly sendsIdempotencyKeys: boolean;
  readonly #transport: Transport;
  #logInEndMs = 0;
  #isGuarding = false;

  /** Without `fetch`, the runtime's own is used. */
  constructor(options: ClientOptions, fetch?: Fetch) {
    super(options);
    this.sendsIdempotencyKeys = options.idempotencyKeys ?? true;
    const { clock, endpoints, tls } = options;
    const gateway = new Gateway(clock, fetch);
    const all = endpoints.map((name) => new Member(name, urlOf(name, tls !== undefined)));
    // A login may need a probe, which must not hang on the token that is being replaced.
    const probeToken = () => (clock.monotonicMs() < this.#logInEndMs ? null : this.token);
    const members = new Members(
      all,
      gateway,
      { clock, onConnectionChange: this.noteConnection },
      probeToken,
    );
    this.#transport = { clock, gateway, members, calls: new OpenCalls(clock) };
    if (options.user === undefined) return;
    const anonymous = {
      unary: <Response>(path: string, request: unknown, limits?: CallOptions) =>
        this.unary<Response>(path, request, { ...limits, token: "", mayRepeat: true }),
    };
    this.setLogIn(() => authenticate(anonymous, options));
  }

  async unary<Response>(path: string, request: unknown, options?: CallOptions): Promise<Response> {
    return this.callMethod(rpcOf(path), request, options);
  }

  protected async openStream(
    path: string,
    listener: StreamListener,
    options: CallOptions,
  ): Promise<OpenStream> {
    const rpc = rpcOf(path);
    const requestOf = (body: string) => this.#requestOf(rpc, body, options, true);
    return new FetchStream(this.#transport, rpc, listener, options, requestOf);
  }

  close(): void {
    this.#transport.members.close();
    this.#transport.calls.close();
  }

  get endpointCount(): number {
    return this.#transport.members.count;
  }

  protected encode(rpc: RpcRow, request: unknown): EncodedRequest {
    const isRead = rpc.handlerKey === "txn" ? mayRepeat(rpc, request) : rpc.isRead;
    return { body: encodeRequest(rpc, request), isRead };
  }

  protected decode<Response>(_rpc: RpcRow, message: AnyMessage): Response {
    return message as Response;
  }

  protected async attempt(
    rpc: RpcRow,
    request: EncodedRequest,
    options: CallOptions,
    deadline: Deadline,
  ): Promise<AnyMessage | EtcdError> {
    const outcome = await this.#exchange(rpc, request, options, deadline);
    if (outcome !== errNeedsFetch) return outcome;
    const name = OPERATION_NAMES[rpc.handlerKey];
    // A second copy of another request, such as one that adds a user, changes no keys.
    if (name === undefined) return this.#exchange(rpc, request, options, deadline, true);
    // Concurrent writes of one key would fail each other's guards.
    const { clock } = this;
    while (this.#isGuarding) {
      if (deadline.signal?.aborted) return new UnsentError(GrpcCode.Canceled, "");
      if (clock.monotonicMs() >= deadline.atMs)
        return new UnsentError(GrpcCode.DeadlineExceeded, "");
      await pause(clock, POLL_MS);
    }
    this.#isGuarding = true;
    try {
      const write = { [`request_${name}`]: fromJson(rpc.requestType, JSON.parse(request.body)) };
      // The guarded write differs from one attempt to the next, so it cannot have the key.
      const result = await this.#writeOnce(
        write,
        { ...options, idempotentWrite: undefined },
        deadline,
      );
      if (result instanceof EtcdError) return result;
      return {
        ...((result.responses[0] as never)[`response_${name}`] as object),
        header: result.header,
      };
    } finally {
      this.#isGuarding = false;
    }
  }

  /** Sends a write in a form that a browser may resend. */
  async #writeOnce(
    write: RequestOpInit,
    options: CallOptions,
    deadline: Deadline,
  ): Promise<TxnResponse | EtcdError> {
    const rpc = rpcOf("/etcdserverpb.KV/Txn");
    const send = (txn: TxnRequestInit) =>
      this.#exchange(rpc, this.encode(rpc, txn), options, deadline, true) as Promise<
        TxnResponse | EtcdError
      >;
    const before = await send(readBefore(write));
    if (before instanceof EtcdError) return new UnsentError(before.code, before.message);
    const result = await send(guardedWrite(write, before));
    // The error names the branch of the guard, not that of the caller's transaction.
    if (result instanceof AppliedWriteError)
      return new AppliedWriteError(result.revision, undefined, result.reason);
    if (result instanceof EtcdError ? !invitesRetry(result) : result.succeeded) return result;
    // Even a rejection may be the response to a second copy, so the caller must not retry.
    const reason = result instanceof EtcdError ? result : "the key has changed";
    return new EtcdError(
      GrpcCode.Unavailable,
      `the browser may have sent the write twice: ${reason}`,
    );
  }

  async #exchange(
    rpc: RpcRow,
    { body, isRead }: EncodedRequest,
    options: CallOptions,
    deadline: Deadline,
    isGuarded = false,
  ): Promise<AnyMessage | EtcdError> {
    let response: AnyMessage;
    let exchange: Exchange;
    let isKeyed = false;
    const isRepeatable = options.mayRepeat ?? isRead;
    const write = options.idempotentWrite;
    try {
      const needs = { leader: options.awaitsLeader === true, proof: !isRead };
      const member = await this.#transport.members.pick(needs, deadline);
      if (write?.admit(member.echoesKeys) === false) {
        this.#transport.members.doubt(member);
        return errUnsafeRetry;
      }
      isKeyed = write !== undefined && member.echoesKeys;
      const request = {
        ...this.#requestOf(rpc, body, options, isRepeatable || isKeyed),
        isRead,
        isGuarded,
        idempotencyKey: write?.key ?? (rpc.isRead ? PROBE_KEY : undefined),
        mayRetry: write && (() => write.mayRetry()),
      };
      exchange = new Exchange(this.#transport, member, request, deadline, (message) => {
        response = message;
      });
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      return new UnsentError(error.code, error.message);
    }
    const error = await exchange.outcome;
    if (error === null) return response!;
    if (isKeyed && exchange.hasCopy) return inDoubt(error);
    if (exchange.isUnsent && !(error instanceof UnsentError)) {
      return new UnsentError(error.code, error.message);
    }
    // A browser sends these writes with `fetch`, so the error may be the response to a second copy. With a key, the
    // copies differ only in whether a member could serve them.
    const mayDiffer = isKeyed ? UNSERVED.includes(error.code) : isGuarded || isRepeatable;
    if (this.#transport.gateway.isBrowser && !isRead && mayDiffer) return inDoubt(error);
    if (error instanceof TransportError && (error.isUnsent || isRead))
      return new UnsentError(error.code, error.message);
    return error;
  }

  /** Shares a login without sharing its promise, which in a Worker belongs to one incoming request. */
  protected override async shareLogIn(logIn: LogIn): Promise<void> {
    const { clock, token } = this;
    const endMs = this.#logInEndMs;
    while (this.#logInEndMs === endMs && clock.monotonicMs() < endMs) await pause(clock, POLL_MS);
    if (this.token !== token) return;
    this.#logInEndMs = clock.monotonicMs() + LOG_IN_WAIT_MS;
    try {
      this.setToken(await logIn());
    } finally {
      this.#logInEndMs = 0;
    }
  }

  #requestOf(
    rpc: RpcRow,
    body: string,
    options: CallOptions,
    isRepeatable: boolean,
  ): GatewayRequest {
    const requireLeader = options.requireLeader === true || options.awaitsLeader === true;
    return { rpc, body, token: options.token ?? this.token, requireLeader, isRepeatable };
  }
}

/** Whether `callMethod` could take this error as a reason to send a write again. */
function invitesRetry(error: EtcdError): boolean {
  const { code, message } = error;
  return code === GrpcCode.Unavailable || isTokenError(error) || REFUSALS.includes(message);
}

/** A URL means what it means to `fetch`, and may have the path of a proxy. A bare address has etcd's default port. */
function urlOf(name: string, isTlsByDefault: boolean): string {
  const isRelative = /^[^:]*\//.test(name);
  if (isRelative || /^https?:\/\//i.test(name)) {
    const { origin, pathname } = new URL(name, isRelative ? baseUrlFor(name) : undefined);
    return origin + pathname.replace(/\/+$/, "");
  }
  const endpoint = endpointOf(name, isTlsByDefault);
  if (endpoint?.path !== "") {
    throw new TypeError(`fetch cannot connect to "${name}"; use an http or https URL`);
  }
  return `${endpoint.tls ? "https" : "http"}://${endpoint.authority}`;
}

/** Returns the URL against which `fetch` resolves a relative one in a page or in its worker. */
function baseUrlFor(name: string): string {
  const base =
    Reflect.get(globalThis, "document")?.baseURI ?? Reflect.get(globalThis, "location")?.href;
  if (base !== undefined) return base;
  throw new TypeError(`the relative URL "${name}" works only in a page; use an http or https URL`);
}
