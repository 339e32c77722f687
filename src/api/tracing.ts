/**
 * Interface for tracing calls. An edge starts and ends the span of a call, and services add its
 * parts. Only sampled calls have a span.
 */
export interface CallTracer {
  /**
   * Starts the span of a call, or returns null if it is not sampled. `traceparent` and `tracestate`
   * are the headers of W3C's Trace Context, or "". `target` is the path of a gRPC method, or a route
   * of the HTTP API. `localAddress` is the host and port at which the call has arrived.
   */
  start(
    target: string | HttpRoute,
    traceparent: string,
    tracestate: string,
    localAddress?: string,
  ): CallSpan | null;
}

export interface HttpRoute {
  readonly method: string;
  /** Template of the path, which names no key. */
  readonly route: string;
}

export interface CallSpan {
  /** Returns monotonic milliseconds for `addPart`. */
  nowMs(): number;
  /** Adds a finished part of the call. It may end after the call itself. */
  addPart(name: string, startMs: number, endMs: number): void;
  /** `code` is a gRPC code or an HTTP status, like the target. `message` is the text of the error, or "". */
  end(code: number, message: string): void;
}
