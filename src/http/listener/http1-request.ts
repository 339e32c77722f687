/** Converts an HTTP/1.1 request of node:http for the fetch handler. */
import type { IncomingMessage } from "node:http";
import { budget } from "../../base/budget.ts";
import type { Background } from "../../io/index.ts";
import { type ConnectionInfo, requestUrl } from "../fetch/fetch-handler.ts";

const BODY_HIGH_WATER_BYTES = 64 * 1024;
/** Bytes that can be read from a socket and copied for one unit of the budget. */
const READ_BYTES_PER_UNIT = 512;
/** Target as for a proxy: authority, path and query. */
const ABSOLUTE_TARGET = /^[a-z][a-z0-9+.-]*:\/\/([^/?#]*)(\/.*)$/i;
/**
 * Characters that Go refuses in headers: control characters except for the tab. node:http is set to
 * accept them.
 */
// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what is looked for.
const CONTROL_CHARACTER = /[\0-\x08\x0a-\x1f\x7f]/;

const BAD_REQUEST = "400 Bad Request";
/** Go's rule for the Host header. */
const HOST = /^[A-Za-z0-9!$%&()*+,\-.:;=['\]_~]*$/;

/** Returns path and query as they were sent. */
export function targetOf({ url = "" }: IncomingMessage): string {
  return ABSOLUTE_TARGET.exec(url)?.[2] ?? url;
}

/**
 * Returns a text if the request is refused, which a client of Go's server also gets with status
 * 400.
 */
export function requestOf(
  incoming: IncomingMessage,
  info: ConnectionInfo,
  signal: AbortSignal,
  background: Background,
): Request | string {
  const problem = hostProblem(incoming);
  if (problem !== null) return problem;
  const scheme = info.isTls ? "https" : "http";
  const absolute = ABSOLUTE_TARGET.exec(incoming.url ?? "");
  const authority = absolute?.[1] ?? incoming.headers.host ?? "";
  const url = requestUrl(scheme, authority, targetOf(incoming));
  if (url === null) return BAD_REQUEST;
  const headers = new Headers();
  for (let i = 0; i < incoming.rawHeaders.length; i += 2) {
    const value = incoming.rawHeaders[i + 1]!;
    if (CONTROL_CHARACTER.test(value)) return BAD_REQUEST;
    headers.append(incoming.rawHeaders[i]!, value);
  }
  // The host in the target counts, not the header (RFC 9112, 3.2.2).
  if (absolute !== null) headers.set("host", authority);
  const method = incoming.method ?? "GET";
  if (method === "GET" || method === "HEAD") return new Request(url, { method, headers, signal });
  return new Request(url, { method, headers, signal, body: bodyOf(incoming, background) });
}

/**
 * Checks that there is exactly one Host header, as HTTP/1.1 requires. If there were two, a proxy
 * might use another one than this server.
 */
function hostProblem({ rawHeaders, httpVersion }: IncomingMessage): string | null {
  const hosts = rawHeaders.filter(
    (_, at) => at % 2 === 1 && rawHeaders[at - 1]!.toLowerCase() === "host",
  );
  if (hosts.length > 1) return BAD_REQUEST;
  if (hosts.length === 0) {
    return httpVersion === "1.0" ? null : `${BAD_REQUEST}: missing required Host header`;
  }
  return HOST.test(hosts[0]!) ? null : `${BAD_REQUEST}: malformed Host header`;
}

/** Reading pauses while nobody takes the body, and while the turn is full, even if it is discarded. */
function bodyOf(incoming: IncomingMessage, background: Background): ReadableStream<Uint8Array> {
  let done = false;
  let isFull = false;
  let awaitsTurn = false;
  const resumeIfWanted = (): void => {
    if (!awaitsTurn && (done || !isFull)) incoming.resume();
  };
  const onTurn = (): boolean => {
    awaitsTurn = false;
    resumeIfWanted();
    return false;
  };
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        incoming.on("data", (chunk: Buffer) => {
          budget.spend(chunk.length / READ_BYTES_PER_UNIT);
          if (!done) {
            controller.enqueue(new Uint8Array(chunk));
            isFull = (controller.desiredSize ?? 0) <= 0;
          }
          if (!awaitsTurn && !background.mayStart()) {
            awaitsTurn = true;
            background.add(onTurn);
          }
          if (awaitsTurn || (isFull && !done)) incoming.pause();
        });
        incoming.on("end", () => {
          if (!done) controller.close();
          done = true;
        });
        incoming.on("error", (error) => {
          if (!done) controller.error(error);
          done = true;
        });
        incoming.on("aborted", () => {
          if (!done) controller.error(new Error("request aborted"));
          done = true;
        });
      },
      pull() {
        isFull = false;
        resumeIfWanted();
      },
      cancel() {
        done = true;
        resumeIfWanted();
      },
    },
    { highWaterMark: BODY_HIGH_WATER_BYTES, size: (chunk) => chunk?.length ?? 0 },
  );
}
