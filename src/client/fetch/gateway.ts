/** Sends one request to the JSON gateway of one member, and reads the response. */
import {
  type AnyMessage,
  errInvalidAuthToken,
  GrpcCode,
  IDEMPOTENCY_KEY,
  ROUTES,
  type RpcRow,
} from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import { UnsentError } from "../calls/caller.ts";
import type { Fetch } from "../calls/options.ts";
import { memberError, networkError, parseJson, responseError, TransportError } from "./failures.ts";
import { fromJson, toJson } from "./json-messages.ts";
import { webSocketLines } from "./web-socket.ts";

export interface GatewayRequest {
  readonly rpc: RpcRow;
  readonly body: string;
  readonly token: string | null;
  readonly requireLeader: boolean;
  /** Whether it is harmless if the request is executed twice. */
  readonly isRepeatable: boolean;
  /** Whether the caller has made a second copy from the browser harmless. */
  readonly isGuarded?: boolean;
  readonly idempotencyKey?: string | undefined;
  /** Returns false once a copy of a write may no longer be sent under its key. */
  readonly mayRetry?: (() => boolean) | undefined;
}

export interface Receiver {
  /** Aborts the request. */
  readonly signal: AbortSignal;
  /** Called whenever a part of the response arrives. */
  onData?(): void;
  /** Called for each of the lines by which a member of cairn shows that an idle stream is alive. */
  onHeartbeat?(): void;
  /** Called when a response shows whether the member echoes idempotency keys. */
  onEcho?(isEchoed: boolean): void;
  /** True while a WebSocket is being opened for the request, so that nothing has been sent. */
  isUnsent?: boolean;
}

/** A write was not executed, and can only be sent with `fetch`, which a browser may send twice. */
export const errNeedsFetch = new UnsentError(
  GrpcCode.Aborted,
  "the write can only be sent with fetch",
);

export const WATCH_PATH = "/etcdserverpb.Watch/Watch";
const HEARTBEAT_SECONDS = 5;
const ERROR_LENGTH_MAX = 64 * 1024;
/** Services in which every response has a header, which distinguishes it from the JSON of another server. */
const ALWAYS_WITH_HEADER = /\.(?:KV|Lease|Watch)\//;

// If a method has several routes, the first one is taken.
const routes = new Map(ROUTES.toReversed().map(([route, path]) => [path, route]));

export function encodeRequest({ path, requestType }: RpcRow, request: unknown): string {
  if (routes.has(path)) return JSON.stringify(toJson(requestType, request as AnyMessage));
  const message = `${path} is not available over fetch, because the JSON gateway has no route for it`;
  throw new UnsentError(GrpcCode.Unimplemented, message);
}

export class Gateway {
  /** True in pages and their workers, which are subject to CORS and to a limit on connections. */
  readonly isBrowser = Reflect.get(globalThis, "location") !== undefined;
  readonly #clock: Clock;
  readonly #fetch: Fetch | undefined;
  #cacheMode: RequestInit | null = null;

  constructor(clock: Clock, fetch: Fetch | undefined) {
    this.#clock = clock;
    this.#fetch = fetch;
  }

  /** Yields the messages of the response. It throws only `EtcdError`. */
  async *send(
    url: string,
    request: GatewayRequest,
    receiver: Receiver,
  ): AsyncGenerator<AnyMessage> {
    const { rpc, idempotencyKey: key } = request;
    const isRepeatable = request.isRepeatable || request.isGuarded;
    const query = [
      ...(request.requireLeader ? ["require_leader=true"] : []),
      ...(key && this.isBrowser ? [`idempotency_key=${key}`] : []),
      ...(rpc.path === WATCH_PATH ? [`heartbeat=${HEARTBEAT_SECONDS}`] : []),
    ].join("&");
    const target = `${url}${routes.get(rpc.path)}${query && "?"}${query}`;
    try {
      const usesWebSockets = this.isBrowser && this.#fetch === undefined;
      const lines = usesWebSockets && webSocketLines(this.#clock, target, request, receiver);
      if (lines && !isRepeatable) {
        const json = await firstJson(url, lines);
        const error = memberError(json);
        if (error === null) return yield decode(url, rpc, json);
        // Only `fetch` can tell an expired token from etcd 3.5, which rejects every token in a handshake.
        throw isTokenRejection(error.message) ? errNeedsFetch : error;
      }
      if (this.isBrowser && !isRepeatable) throw errNeedsFetch;
      if (lines && rpc.path === WATCH_PATH) {
        let isAccepted = false;
        for await (const message of messagesOf(url, rpc, lines, receiver)) {
          // etcd 3.5 rejects every token in a WebSocket handshake.
          if (!isAccepted && isTokenRejection(message.cancel_reason as string)) break;
          isAccepted = true;
          yield message;
        }
        if (isAccepted) return;
      }
      const response = await (this.#fetch ?? fetch)(target, this.#init(request, receiver.signal));
      const isEchoed = response.headers.get(IDEMPOTENCY_KEY) === key;
      // An error may come from a proxy.
      if (key && (isEchoed || response.ok)) receiver.onEcho?.(isEchoed);
      const texts = textsOf(response, receiver);
      if (!response.ok) throw responseError(url, response, await joined(texts, ERROR_LENGTH_MAX));
      if (rpc.serverStream) yield* messagesOf(url, rpc, linesOf(texts), receiver);
      else yield decode(url, rpc, parseJson(await joined(texts)));
    } catch (error) {
      throw networkError(url, error, this.isBrowser);
    }
  }

  #init(request: GatewayRequest, signal: AbortSignal): RequestInit {
    const { body, token, requireLeader, idempotencyKey } = request;
    const headers: Record<string, string> = token ? { authorization: token } : {};
    // A redirect would send the token, or the password in the body, to another server.
    const init: RequestInit = { method: "POST", body, headers, signal, redirect: "manual" };
    // In a browser, a content type would cost a preflight, and etcd's CORS headers do not allow metadata.
    if (this.isBrowser) return init;
    headers["content-type"] = "application/json";
    if (requireLeader) headers["grpc-metadata-hasleader"] = "true";
    if (idempotencyKey) headers[IDEMPOTENCY_KEY] = idempotencyKey;
    this.#cacheMode ??= noStore();
    return Object.assign(init, this.#cacheMode);
  }
}

/** Next.js can cache the responses to POST requests. Workers with an old compatibility date reject the option. */
function noStore(): RequestInit {
  try {
    return { cache: new Request("http://localhost", { cache: "no-store" }).cache };
  } catch {
    return {};
  }
}

function isTokenRejection(reason: string): boolean {
  return reason.endsWith(errInvalidAuthToken.message);
}

/** Returns the response to a write. Falling back to `fetch` would let the browser send the write twice. */
async function firstJson(url: string, lines: AsyncIterable<string>): Promise<unknown> {
  for await (const line of lines) return parseJson(line);
  throw new TransportError(`${url}: failed to open a WebSocket for a write`, true);
}

async function* textsOf({ body }: Response, receiver: Receiver): AsyncGenerator<string> {
  if (!body) return;
  const reader = body.getReader();
  const decoder = new TextDecoder();
  try {
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      receiver.onData?.();
      yield decoder.decode(part.value, { stream: true });
    }
  } finally {
    reader.cancel().catch(() => {}); // The body has failed, which `read` has reported.
  }
}

async function joined(
  texts: AsyncIterable<string>,
  lengthMax = Number.POSITIVE_INFINITY,
): Promise<string> {
  let whole = "";
  for await (const text of texts) {
    whole += text;
    if (whole.length > lengthMax) break;
  }
  return whole;
}

async function* linesOf(texts: AsyncIterable<string>): AsyncGenerator<string> {
  let rest = "";
  for await (const text of texts) {
    const lines = text.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop()!;
    yield* lines;
  }
  yield rest;
}

async function* messagesOf(
  url: string,
  rpc: RpcRow,
  lines: AsyncIterable<string>,
  receiver: Receiver,
): AsyncGenerator<AnyMessage> {
  for await (const line of lines) {
    if (line === "{}") receiver.onHeartbeat?.();
    else if (line !== "") {
      const json = Object(parseJson(line));
      const error = memberError(json);
      if (error !== null) throw error;
      yield decode(url, rpc, json.result);
    }
  }
}

function decode(url: string, { path, responseType }: RpcRow, json: unknown): AnyMessage {
  const isObject = typeof json === "object" && json !== null;
  if (isObject && ("header" in json || !ALWAYS_WITH_HEADER.test(path))) {
    return fromJson(responseType, json as AnyMessage);
  }
  throw new TransportError(`${url}: the response is not the JSON that a cluster member would send`);
}
