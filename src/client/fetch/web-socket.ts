/**
 * Sends one request through a WebSocket, which browsers need for two kinds of calls.
 *
 * Writes: a browser silently resends a POST if a reused connection closes before the response, but never a message.
 *
 * Watches: a browser opens at most six HTTP/1.1 connections to a server for all tabs together, so six watches over
 * `fetch` would block every other call, including lease renewals. WebSockets do not count.
 */
import { EtcdError, GrpcCode } from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import { MessageQueue } from "../calls/message-queue.ts";
import { TransportError } from "./failures.ts";

const HANDSHAKE_TIMEOUT_MS = 10_000;
/** A WebSocket cannot be paused, so it is closed if this many characters are unread. The watch resumes later. */
const UNREAD_LENGTH_MAX = 8 * 1024 * 1024;

/** Close code for a message that exceeds the server's limit. */
const MESSAGE_TOO_BIG = 1009;

/** Latest handshake with each host. Chromium delays handshakes by up to 5 seconds if many are pending. */
const handshakes = new Map<string, Promise<void>>();

/** Yields the lines of the response. If no WebSocket can be opened, it yields nothing and has sent nothing. */
export async function* webSocketLines(
  clock: Clock,
  url: string,
  { body, token }: { readonly body: string; readonly token: string | null },
  receiver: { readonly signal: AbortSignal; onData?(): void; isUnsent?: boolean },
): AsyncGenerator<string> {
  receiver.isUnsent = true;
  const { host } = new URL(url);
  const previous = handshakes.get(host);
  let endHandshake!: () => void;
  handshakes.set(host, new Promise((resolve) => (endHandshake = resolve)));
  await previous;
  let socket: WebSocket;
  try {
    receiver.signal.throwIfAborted();
    socket = new WebSocket(url.replace(/^http/, "ws"), token ? ["Bearer", token] : []);
  } catch {
    return endHandshake();
  }
  const lines = new MessageQueue<string>();
  let unreadLength = 0;
  let failure: EtcdError | null = null;
  const close = () => {
    timer.cancel();
    endHandshake();
    socket.close();
    lines.end(failure);
  };
  const timer = clock.setTimer(HANDSHAKE_TIMEOUT_MS, close);
  receiver.signal.addEventListener("abort", close);
  socket.onerror = close;
  socket.onclose = ({ code }) => {
    if (code === MESSAGE_TOO_BIG) {
      failure = new TransportError("the request is too large", true, GrpcCode.ResourceExhausted);
    }
    close();
  };
  socket.onopen = () => {
    timer.cancel();
    endHandshake();
    failure = new TransportError(`${url} has closed the stream`);
    receiver.isUnsent = false;
    socket.send(body);
  };
  socket.onmessage = ({ data }) => {
    receiver.onData?.();
    if (unreadLength > UNREAD_LENGTH_MAX) {
      lines.end(
        new EtcdError(
          GrpcCode.Unavailable,
          "the application does not read the watch events fast enough",
        ),
      );
      close();
    }
    unreadLength += data.length;
    lines.push(data);
  };
  try {
    for await (const line of lines) {
      unreadLength -= line.length;
      yield line;
    }
  } finally {
    close();
  }
}
