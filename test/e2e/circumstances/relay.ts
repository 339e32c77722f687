// A TCP relay on loopback that can hold its bytes, break its connections, and change its target.
import { connect, createServer } from "node:net";
import { freePort } from "../../support/cluster/ports.ts";

/** A large response is forwarded in pieces, so that it can be held midway. */
const PIECE_BYTES = 8192;

export class Relay {
  /** The port that new connections lead to. With null, they are closed at once. */
  target;
  /** Awaited before each piece is forwarded. */
  gate = async () => {};
  onReceived = (_piece) => {};
  #sockets = new Set();
  #server = createServer((client) => {
    if (this.target === null) return client.destroy();
    const upstream = connect(this.target, "127.0.0.1");
    void this.#forward(client, upstream, () => {});
    void this.#forward(upstream, client, (piece) => this.onReceived(piece));
  });

  static async open(target) {
    const relay = new Relay();
    const port = await freePort();
    await new Promise((resolve) => relay.#server.listen(port, "127.0.0.1", resolve));
    return Object.assign(relay, { target, endpoint: `127.0.0.1:${port}` });
  }

  async #forward(from, to, onPiece) {
    this.#sockets.add(from.setNoDelay().on("error", () => {}));
    try {
      for await (const chunk of from) {
        for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
          await this.gate();
          const piece = chunk.subarray(at, at + PIECE_BYTES);
          to.write(piece);
          onPiece(piece);
        }
      }
    } catch {}
    this.#sockets.delete(from);
    to.end();
  }

  /** Breaks all connections, and drops the bytes that they hold. */
  cut() {
    for (const socket of this.#sockets) socket.destroy();
  }

  close() {
    this.#server.close();
    this.cut();
  }
}
