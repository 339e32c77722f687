/**
 * Reads and writes a socket of node:net or node:tls without its stream layer while nothing is
 * buffered there. On a lightly loaded member, that layer costs as much as the system calls do.
 * Everything else, including backpressure, errors and the end of the stream, still goes through the
 * stream, and so does all traffic of a socket that lacks the members below.
 */

interface ReadableSocket<Chunk> {
  on(event: "data", listener: (chunk: Chunk) => void): unknown;
  readonly readableFlowing?: boolean | null;
  readonly readableLength?: number;
  /** Bun calls this method with each chunk that it has read, and with null at the end. */
  push?(chunk: Chunk | null): boolean;
}

interface WritableSocket {
  write(bytes: Uint8Array, done?: () => void): boolean;
  readonly writableLength: number;
  readonly writable?: boolean;
  /** Bun's own socket. `write` returns the number of bytes that it took, or -1 after a close. */
  readonly _handle?: { write?(bytes: Uint8Array, offset: number, length: number): number } | null;
}

/** Works like `socket.on("data", listener)`, for the only listener of a socket. */
export function readDirectly<Chunk>(
  socket: ReadableSocket<Chunk>,
  listener: (chunk: Chunk) => void,
): void {
  socket.on("data", listener);
  const { push } = socket;
  if (push === undefined) return;
  socket.push = (chunk: Chunk | null): boolean => {
    const isBuffering = socket.readableFlowing !== true || socket.readableLength !== 0;
    if (chunk === null || isBuffering) return push.call(socket, chunk);
    listener(chunk);
    return true;
  };
}

/** Writes the first `length` bytes like `socket.write`, but calls `done` only if some of them had to wait. */
export function writeDirectly(
  socket: WritableSocket,
  bytes: Uint8Array,
  done?: () => void,
  length: number = bytes.length,
): boolean {
  const isIdle = socket.writableLength === 0 && socket.writable === true;
  const written = isIdle ? (socket._handle?.write?.(bytes, 0, length) ?? 0) : 0;
  if (written === length) return true;
  return socket.write(bytes.subarray(Math.max(written, 0), length), done);
}
