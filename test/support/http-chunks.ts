// An HTTP/1.1 client that shows the chunks of a response, which `fetch` hides.

import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { until } from "./until.ts";

export class ChunkedResponse {
  /** Status line and headers, in lower case. */
  head = "";
  /** The complete chunks so far. A body with a Content-Length counts as one. */
  readonly chunks: string[] = [];
  /** True after the final chunk, or after a body of the announced length. */
  isComplete = false;
  isClosed = false;
  readonly socket;
  #unparsed: Buffer[] = [];
  #unparsedBytes = 0;
  #neededBytes = 0;

  /** Posts a JSON body. The connection uses TLS if `ca` is given. */
  constructor(port: number, path: string, body: object, ca?: string) {
    const target = { port, host: "127.0.0.1" };
    this.socket = ca === undefined ? connect(target) : connectTls({ ...target, ca });
    const text = JSON.stringify(body);
    this.socket.write(
      `POST ${path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${text.length}\r\n\r\n${text}`,
    );
    this.socket.on("error", () => {});
    this.socket.on("close", () => {
      this.isClosed = true;
    });
    this.socket.on("data", (data: Buffer) => {
      this.#unparsed.push(data);
      this.#unparsedBytes += data.length;
      if (this.#unparsedBytes < this.#neededBytes) return;
      const rest = this.#parse(Buffer.concat(this.#unparsed));
      this.#unparsed = [rest];
      this.#unparsedBytes = rest.length;
    });
  }

  /** Waits for the end of the response, and closes the connection. */
  async finished(): Promise<this> {
    await until(() => this.isComplete || this.isClosed);
    this.socket.destroy();
    return this;
  }

  /** Parses each chunk as one document. etcd sends the newline after a long message separately. */
  messages() {
    return this.chunks.filter((chunk) => chunk !== "\n").map((chunk) => JSON.parse(chunk));
  }

  /** Returns the bytes that are not complete yet. */
  #parse(received: Buffer): Buffer {
    let bytes = received;
    if (this.head === "") {
      const end = bytes.indexOf("\r\n\r\n");
      if (end < 0) return bytes;
      this.head = bytes.toString("latin1", 0, end).toLowerCase();
      bytes = bytes.subarray(end + 4);
    }
    const length = /content-length: (\d+)/.exec(this.head)?.[1];
    if (length !== undefined) {
      this.#neededBytes = Number(length);
      this.isComplete = bytes.length >= this.#neededBytes;
      if (this.isComplete) this.chunks.push(bytes.toString());
      return bytes;
    }
    for (;;) {
      this.#neededBytes = 0;
      const start = bytes.indexOf("\r\n") + 2;
      if (start < 2) return bytes;
      const end = start + Number(`0x${bytes.toString("latin1", 0, start - 2)}`);
      this.isComplete ||= end === start;
      this.#neededBytes = end + 2;
      if (this.isComplete || bytes.length < end + 2) return bytes;
      if (bytes.toString("latin1", end, end + 2) !== "\r\n") throw new Error("malformed chunk");
      this.chunks.push(bytes.toString("utf8", start, end));
      bytes = bytes.subarray(end + 2);
    }
  }
}
