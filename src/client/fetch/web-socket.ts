/**
 * Reads a watch through a WebSocket. Browsers open at most six HTTP/1.1 connections to a server for all tabs together,
 * so six watches over `fetch` would block every other call, including lease renewals. WebSockets do not count.
 */
import { EtcdError, GrpcCode } from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import { MessageQueue } from "../message-queue.ts";

const HANDSHAKE_TIMEOUT_MS = 10_000;
/** A WebSocket cannot be paused, so it is closed if this many characters are unread. The watch resumes later. */
const UNREAD_LENGTH_MAX = 8 * 1024 * 1024;

/** Yields the lines of the response, or nothing if no WebSocket can be opened. */
export async function* webSocketLines(
  clock: Clock,
  url: string,
  { body, token }: { readonly body: string; readonly token: string | null },
  receiver: { readonly signal: AbortSignal; onData?(): void },
): AsyncGenerator<string> {
  let socket: WebSocket;
  try {
    socket = new WebSocket(url.replace(/^http/, "ws"), token ? ["Bearer", token] : []);
  } catch {
    return;
  }
  const lines = new MessageQueue<string>();
  let unreadLength = 0;
  const close = () => {
    timer.cancel();
    socket.close();
    lines.end(null);
  };
  const timer = clock.setTimer(HANDSHAKE_TIMEOUT_MS, close);
  receiver.signal.addEventListener("abort", close);
  socket.onclose = socket.onerror = close;
  socket.onopen = () => {
    timer.cancel();
    socket.send(body);
  };
  socket.onmessage = ({ data }) => {
    receiver.onData?.();
    if (unreadLength > UNREAD_LENGTH_MAX) {
      lines.end(new EtcdError(GrpcCode.Unavailable, "the watch is read too slowly"));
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
