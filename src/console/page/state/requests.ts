/** Requests to the member, in the name of the tab's user. */
import { ROOT } from "./address.ts";
import { askForLogin, session } from "./session.ts";
import { createStore } from "./store.ts";

/** No answer; and answers of proxies without their member, and of members without a leader. */
const PASSING: readonly number[] = [0, 502, 503, 504];
const FORBIDDEN = 403;
const TIMEOUT_MS = 60_000;

/** Failed request, with the member's message. */
export class Problem extends Error {
  readonly status: number;
  /** True if the request has changed keys although it failed. */
  readonly isApplied: boolean;

  constructor(status: number, message: string, isApplied = false) {
    super(message);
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
}

const NO_ANSWER = "This page cannot reach the member.";
const DENIED = "permission denied";
const NOT_ALLOWED = "Your roles do not grant permission for this.";
/** Messages with which etcd's gateway refuses unknown callers, with several statuses. */
const WANTS_LOGIN = /user name is empty|invalid auth token|revision in the header is old/;

/** Whether keys are read from the member's local copy, because it cannot serve linearizable reads. */
export const serializableReads = createStore(false);

export async function send(path: string, options: RequestInit = {}): Promise<Response> {
  const headers = new Headers(options.headers);
  // This header keeps the browser from asking for a password itself.
  headers.set("X-Requested-With", "console");
  const { token } = session();
  if (token !== null) headers.set("Authorization", token);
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
  if (status === 401 || WANTS_LOGIN.test(message)) askForLogin();
  throw new Problem(status, message === DENIED ? NOT_ALLOWED : message, applied === true);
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
