/** Requests to the member, in the name of the tab's user. */
import { ROOT } from "./address.ts";
import { endSession, session } from "./session.ts";
import { createStore } from "./store.ts";

/** No answer; and answers of proxies without their member, and of members without a leader. */
const PASSING: readonly number[] = [0, 502, 503, 504];
const UNAUTHORIZED = 401;
const FORBIDDEN = 403;
export const GONE = 410;
const PRECONDITION_FAILED = 412;
const TIMEOUT_MS = 60_000;

/** Failed request, with the member's message. */
export class Problem extends Error {
  readonly status: number;
  /** True if the request has changed keys although it failed. */
  readonly isApplied: boolean;
  /** True if the member has rejected the request for lack of space, memory or capacity. */
  readonly isExhausted: boolean;

  constructor(status: number, message: string, isApplied = false, isExhausted = false) {
    super(message);
    this.isExhausted = isExhausted;
    this.isApplied = isApplied;
    this.status = status;
  }

  /** Returns whether the request may succeed soon. */
  get isPassing(): boolean {
    return PASSING.includes(this.status);
  }

  get isDenied(): boolean {
    return this.status === FORBIDDEN;
  }

  get needsLogin(): boolean {
    return this.status === UNAUTHORIZED;
  }

  get isConflict(): boolean {
    return this.status === PRECONDITION_FAILED;
  }

  get isCompacted(): boolean {
    return this.status === GONE;
  }
}

const NO_ANSWER = "This page cannot reach the member.";
const DENIED = "permission denied";
const NOT_ALLOWED = "Your roles do not grant permission for this.";
const ENDED = "This was not done, because your session had ended. Retry after you have logged in.";
const PUBLIC_PATHS: readonly string[] = ["/status", "/v3/auth/authenticate"];
/** Messages with which etcd's gateway refuses unknown callers, with several statuses. */
const WANTS_LOGIN = /user name is empty|invalid auth token|revision in the header is old/;

/** Whether keys are read from the member's local copy, because it cannot serve linearizable reads. */
export const serializableReads = createStore(false);

/** Returns the error of a write whose condition has failed. */
export function conflict(): Problem {
  return new Problem(PRECONDITION_FAILED, "The key has changed.");
}

/** Returns the error that the member would give for a request that the user may not make. */
export function denial(): Problem {
  return new Problem(FORBIDDEN, NOT_ALLOWED);
}

export async function send(path: string, options: RequestInit = {}): Promise<Response> {
  const headers = new Headers(options.headers);
  // The member serves such requests while it waits for a quorum, and applies --console to them.
  headers.set("X-Requested-With", "console");
  const { login, state } = session();
  const needsSession = !PUBLIC_PATHS.includes(path);
  if (needsSession && state !== "open") throw new Problem(UNAUTHORIZED, ENDED);
  const token = login?.token ?? null;
  // A proxy may need the header Authorization for a password of its own.
  if (token !== null) headers.set("Grpc-Metadata-Token", token);
  let response: Response;
  try {
    response = await fetch(ROOT + withNameBehind(withConsistency(path, options)), {
      ...options,
      headers,
      credentials: "same-origin",
    });
  } catch (error) {
    if (options.signal?.aborted) throw error;
    throw new Problem(0, NO_ANSWER);
  }
  if (response.ok) return response;
  const {
    error,
    message: gatewayMessage,
    applied,
  } = Object(await response.json().catch(() => null));
  const { status, statusText } = response;
  const unknown = PASSING.includes(status) ? NO_ANSWER : `${status} ${statusText}`;
  const message = (error ?? gatewayMessage)?.replace(/^etcdserver: /, "") ?? unknown;
  if (needsSession && (status === UNAUTHORIZED || WANTS_LOGIN.test(message))) {
    // The user may have logged in again while the request was pending.
    if (session().login === login) endSession();
    throw new Problem(UNAUTHORIZED, applied === true ? message : ENDED, applied === true);
  }
  const isExhausted = response.headers.get("Cairn-Error") === "resource-exhausted";
  throw new Problem(
    status,
    message === DENIED ? NOT_ALLOWED : message,
    applied === true,
    isExhausted,
  );
}

/** Sends a request that fails if the member does not respond in time. */
export async function sendWithTimeout(path: string, options: RequestInit = {}): Promise<Response> {
  try {
    return await send(path, { ...options, signal: AbortSignal.timeout(TIMEOUT_MS) });
  } catch (error) {
    throw error instanceof Problem ? error : new Problem(0, "The request timed out.");
  }
}

function withConsistency(path: string, { method = "GET" }: RequestInit): string {
  if (method !== "GET" || !path.startsWith("/kv/") || !serializableReads.get()) return path;
  return `${path}${path.includes("?") ? "&" : "?"}stale`;
}

/**
 * Moves the name of a key into the query. In a path, browsers take dots between slashes for
 * folders, and proxies join slashes.
 */
function withNameBehind(path: string): string {
  const [, route, name, query] = /^(\/(?:kv|watch)\/)([^?]+)\??(.*)$/s.exec(path) ?? [];
  if (name === undefined) return path;
  const field = `name=${name.replaceAll("&", "%26").replaceAll("+", "%2B")}`;
  return `${route}?${field}${query && `&${query}`}`;
}

export async function getJson<Answer>(path: string, signal?: AbortSignal): Promise<Answer> {
  const headers = { Accept: "application/json" };
  return (await send(path, { headers, signal })).json() as Promise<Answer>;
}
