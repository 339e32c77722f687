/** A TCP proxy on this machine that can cut its connections, freeze them, and refuse new ones. */
import { connect, createServer, type Server, type Socket } from "node:net";

export class FlakyProxy {
  readonly url: string;
  isDown = false;
  /** The next response that contains this text is not forwarded; its connection is closed instead. */
  lostText: string | null = null;
  readonly #server: Server;
  readonly #sockets: Set<Socket>;

  private constructor(server: Server, sockets: Set<Socket>, url: string) {
    this.#server = server;
    this.#sockets = sockets;
    this.url = url;
  }

  static start(target: string): Promise<FlakyProxy> {
    const { protocol, hostname, port } = new URL(target);
    const sockets = new Set<Socket>();
    const server = createServer((near) => {
      if (proxy.isDown) {
        near.destroy();
        return;
      }
      const far = connect(Number(port), hostname);
      for (const [socket, other] of [
        [near, far],
        [far, near],
      ] as const) {
        sockets.add(socket);
        socket.on("error", () => {});
        socket.on("close", () => {
          sockets.delete(socket);
          other.destroy();
        });
      }
      near.on("data", (bytes) => far.write(bytes));
      far.on("data", (bytes) => {
        if (proxy.lostText !== null && bytes.includes(proxy.lostText)) {
          proxy.lostText = null;
          near.destroy();
        } else near.write(bytes);
      });
    });
    let proxy: FlakyProxy;
    return new Promise((resolve) =>
      server.listen(0, "127.0.0.1", () => {
        const { port: own } = server.address() as { port: number };
        proxy = new FlakyProxy(server, sockets, `${protocol}//127.0.0.1:${own}`);
        resolve(proxy);
      }),
    );
  }

  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Leaves the present connections open, but nothing comes through any more. */
  freeze(): void {
    for (const socket of this.#sockets) socket.removeAllListeners("data").resume();
  }

  stop(): void {
    this.cut();
    this.#server.close();
  }
}
