/**
 * The part of HTTP/1.1 that members use to open a connection: a request without a body, and the
 * head of its answer. Pure. The caller limits how many bytes it collects.
 */
export type Field = readonly [name: string, value: string];

export interface ResponseHead {
  readonly status: number;
  /** Names are in lower case. Of a repeated field, the last value counts. */
  readonly headers: ReadonlyMap<string, string>;
  /** The offset of the body. */
  readonly bodyOffset: number;
}

const HEAD_BYTES_MAX = 16 * 1024;

export function requestHead(path: string, host: string, fields: readonly Field[]): Uint8Array {
  const lines = fields.map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.from(`GET ${path} HTTP/1.1\r\nHost: ${host}\r\n${lines.join("")}\r\n`, "latin1");
}

export function responseHead(status: string, fields: readonly Field[], body = ""): Uint8Array {
  const lines = fields.map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.from(`HTTP/1.1 ${status}\r\n${lines.join("")}\r\n${body}`, "latin1");
}

/** Returns null while the head is not complete, or a text if the bytes are not an HTTP answer. */
export function parseResponseHead(bytes: Uint8Array): ResponseHead | string | null {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(bytes.length, HEAD_BYTES_MAX));
  const end = text.indexOf("\r\n\r\n");
  if (end < 0) {
    if (bytes.length >= HEAD_BYTES_MAX) return "the response headers are too long";
    const begin = text.toString("latin1", 0, 5);
    return "HTTP/".startsWith(begin) ? null : "the response is not HTTP";
  }
  const lines = text.toString("latin1", 0, end).split("\r\n");
  const status = /^HTTP\/1\.[01] (\d{3})(?: |$)/.exec(lines[0]!);
  if (status === null) return "the response is not HTTP/1.1";
  const headers = new Map<string, string>();
  for (let i = 1; i < lines.length; i++) {
    const colon = lines[i]!.indexOf(":");
    if (colon <= 0) return "the response has a malformed header field";
    headers.set(lines[i]!.slice(0, colon).toLowerCase(), lines[i]!.slice(colon + 1).trim());
  }
  return { status: Number(status[1]), headers, bodyOffset: end + 4 };
}

export const NOT_A_MEMBER = "the remote endpoint is not a cairn member";
