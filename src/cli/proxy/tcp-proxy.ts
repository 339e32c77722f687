/**
 * Forwards TCP connections to the endpoints in turn. An unreachable endpoint is skipped for a
 * while, and its connection goes to the next one. A connection ends when no endpoint is reachable.
 */
import { connect, createServer, type Server, type Socket } from "node:net";
import { listenHost } from "../../base/listen-host.ts";
import { dialErrorText, hostLookups } from "../../io/dns/index.ts";
import { askAfterSilence, type Clock, type Logger } from "../../io/index.ts";
import { durationText } from "../args/index.ts";

/** Timeout for a connection while another endpoint can be tried instead. */
const CONNECT_MS_MAX = 5000;
/** Timeout for the last endpoint. etcd leaves it to the system, and this is Linux's default. */
const LAST_CONNECT_MS_MAX = 127_000;

export interface TcpTarget {
  readonly host: string;
  readonly port: number;
}

interface Remote extends TcpTarget {
  readonly name: string;
  /** Monotonic time until which the endpoint gets no connections. */
  awayUntilMs: number;
}

export interface TcpProxyOptions {
  readonly targets: readonly TcpTarget[];
  readonly retryMs: number;
  readonly clock: Clock;
  readonly log: Logger;
}

export class TcpProxy {
  readonly #options: TcpProxyOptions;
  readonly #remotes: Remote[];
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #turn = 0;

  constructor(options: TcpProxyOptions) {
    this.#options = options;
    this.#remotes = options.targets.map(({ host, port }) => {
      return { host, port, name: `${host}:${port}`, awayUntilMs: 0 };
    });
    this.#server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (client) =>
      this.#serve(client),
    );
  }

  /** Starts to listen. Rejects with the system's error. */
  listen({ host, port }: TcpTarget): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.once("error", reject);
      this.#server.listen({ host: listenHost(host), port }, () => resolve());
    });
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #serve(client: Socket): void {
    this.#track(client);
    const tried = new Set<Remote>();
    const next = (): void => {
      const remote = this.#pick(tried);
      if (client.destroyed || remote === null) {
        client.destroy();
        return;
      }
      tried.add(remote);
      const hasOthers = this.#remotes.some((each) => this.#isCandidate(each, tried));
      this.#connect(remote, client, hasOthers ? CONNECT_MS_MAX : LAST_CONNECT_MS_MAX, next);
    };
    next();
  }

  #pick(tried: ReadonlySet<Remote>): Remote | null {
    const count = this.#remotes.length;
    for (let i = 0; i < count; i++) {
      const remote = this.#remotes[this.#turn++ % count]!;
      if (this.#isCandidate(remote, tried)) return remote;
    }
    return null;
  }

  #isCandidate(remote: Remote, tried: ReadonlySet<Remote>): boolean {
    return remote.awayUntilMs <= this.#options.clock.monotonicMs() && !tried.has(remote);
  }

  #connect(remote: Remote, client: Socket, timeoutMs: number, failed: () => void): void {
    const { clock, log, retryMs } = this.#options;
    const { host, port, name } = remote;
    const server = connect({ host, port, allowHalfOpen: true, lookup: hostLookups.forDial });
    this.#track(server);
    const fail = (error: string): void => {
      timer.cancel();
      server.removeAllListeners("connect");
      server.destroy();
      remote.awayUntilMs = clock.monotonicMs() + retryMs;
      log.warn("deactivated endpoint", { address: name, interval: durationText(retryMs), error });
      failed();
    };
    const onError = (error: NodeJS.ErrnoException): void =>
      fail(dialErrorText(host, error.code ?? "") ?? error.message);
    const timer = clock.setTimer(timeoutMs, () => fail("i/o timeout"));
    server.once("error", onError);
    server.once("connect", () => {
      timer.cancel();
      server.off("error", onError);
      for (const socket of [client, server]) {
        socket.setNoDelay(true);
        askAfterSilence(socket);
      }
      client.on("close", () => server.destroy());
      server.on("close", () => client.destroy());
      client.pipe(server);
      server.pipe(client);
    });
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#sockets.delete(socket));
  }
}
