/** Tells the errors of a member from failures of the network and from responses of proxies. */
import { APPLIED_REASON, EtcdError, GrpcCode, parseAppliedWrite } from "../../api/index.ts";

/** A failure that was not reported by a member. */
export class TransportError extends EtcdError {
  /** True only if the request has certainly not been executed. */
  readonly isUnsent: boolean;

  constructor(message: string, isUnsent = false, code: number = GrpcCode.Unavailable) {
    super(code, message);
    this.isUnsent = isUnsent;
  }
}

/** Node reports these codes only before it has a connection. Other runtimes do not tell how far a request came. */
const DIAL_FAILURES = ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "UND_ERR_CONNECT_TIMEOUT"];

/** Returns the error for an exception of `fetch` or of reading a response. */
export function networkError(url: string, thrown: unknown, isBrowser: boolean): EtcdError {
  if (thrown instanceof EtcdError) return thrown;
  const { message = thrown, cause } = Object(thrown);
  const reason = cause?.message || cause?.code || message;
  // A page is not told whether the network or CORS has failed.
  const hint = isBrowser ? " (is the member up, and does --cors allow this origin?)" : "";
  return new TransportError(`${url}: ${reason}${hint}`, DIAL_FAILURES.includes(cause?.code));
}

/** Returns the error in a body or in a line of a stream, or null if the JSON is not an error of a member. */
export function memberError(json: unknown): EtcdError | null {
  const { error } = Object(json);
  // Older releases of etcd call the code `grpc_code` in streams.
  const {
    grpc_code,
    code = grpc_code,
    message,
    details,
  } = Object(typeof error === "object" ? error : json);
  const isCode = Number.isInteger(code) && code > GrpcCode.OK && code <= GrpcCode.Unauthenticated;
  if (!isCode || typeof message !== "string") return null;
  const info = Array.isArray(details) && details.find((each) => each?.reason === APPLIED_REASON);
  const applied = parseAppliedWrite(message, Object(info?.metadata));
  if (applied !== null) return applied;
  // A member cancels its calls when it stops, and another member can then serve them.
  return new EtcdError(code === GrpcCode.Canceled ? GrpcCode.Unavailable : code, message);
}

/** Statuses with which a request is rejected permanently. Other client errors count as invalid arguments. */
const CODE_OF_STATUS: Readonly<Record<number, number>> = {
  401: GrpcCode.Unauthenticated,
  403: GrpcCode.PermissionDenied,
  413: GrpcCode.ResourceExhausted,
};
/** A rate limit, and Cloudflare's statuses for a connection that it could not establish. */
const NOT_FORWARDED = [429, 521, 523, 525, 526];
/** Client errors with which a proxy may give up on a request that it has forwarded. */
const ABANDONED = [408, 499];
const SHOWN_LENGTH_MAX = 200;

/** Returns the error for a response that is not a success. */
export function responseError(url: string, response: Response, body: string): EtcdError {
  const { status, headers } = response;
  // Browsers hide the status of a redirect, and report 0.
  if (status < 400) {
    const message = `${url} responded with a redirect, which is not followed; connect to the final URL`;
    return new TransportError(message, true, GrpcCode.FailedPrecondition);
  }
  const own = memberError(parseJson(body));
  if (own !== null) return own;
  const isPlain = headers.get("content-type")?.startsWith("text/plain") && body !== "";
  const detail = isPlain ? `: ${body.trim().slice(0, SHOWN_LENGTH_MAX)}` : "";
  const message = `${url} responded with HTTP status ${status}${detail}`;
  if (NOT_FORWARDED.includes(status)) return new TransportError(message, true);
  if (status >= 500 || ABANDONED.includes(status)) return new TransportError(message);
  return new TransportError(message, true, CODE_OF_STATUS[status] ?? GrpcCode.InvalidArgument);
}

/** Returns undefined if the text is not JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
