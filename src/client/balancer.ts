/**
 * Chooses the connection for the next call: round robin over the endpoints that are up, waiting while none
 * is. All endpoints are dialed while somebody waits, so that a dead first one costs nothing. Lost connections
 * are dialed again in the background, so that an alternative is ready when the next member fails.
 */
import { EtcdError, GrpcCode } from "../api/index.ts";
import type { Timer } from "../io/index.ts";
import { ClosedError } from "./caller.ts";
import { Connection, type ConnectionSettings } from "./connection.ts";
import { type Endpoint, parseEndpoint } from "./endpoint.ts";
import { isTlsByDefault } from "./options.ts";

const WAITERS_MAX = 100_000;

interface Waiter {
  resolve(connection: Connection): void;
  reject(error: EtcdError): void;
  timer: Timer | null;
  forgetSignal(): void;
}

function settle(waiter: Waiter): void {
  waiter.timer?.cancel();
  waiter.forgetSignal();
}

export class Balancer {
  readonly #settings: ConnectionSettings;
  #connections: Connection[] = [];
  readonly #waiters = new Set<Waiter>();
  #parseFailure = "";
  #next = 0;
  #closed = false;

  constructor(endpoints: readonly string[], settings: ConnectionSettings) {
    this.#settings = settings;
    this.setEndpoints(endpoints);
  }

  /** Connections to endpoints that stay are kept. */
  setEndpoints(names: readonly string[]): void {
    const before = new Map(this.#connections.map((each) => [each.endpoint.name, each]));
    const tlsByDefault = isTlsByDefault(this.#settings.tls);
    this.#connections = [];
    for (const name of names) {
      const known = before.get(name);
      const result = parseEndpoint(name, tlsByDefault);
      if ("failure" in result) {
        this.#parseFailure = `connection error: desc = "transport: Error while dialing: ${result.failure}"`;
      } else this.#connections.push(known ?? this.#newConnection(result.endpoint));
      before.delete(name);
    }
    for (const gone of before.values()) gone.close();
  }

  #newConnection(endpoint: Endpoint): Connection {
    const connection = new Connection(endpoint, this.#settings, (fatal): void => {
      if (fatal === undefined) this.#changed(connection);
      else this.#rejectWaiters(new EtcdError(GrpcCode.Aborted, fatal));
    });
    return connection;
  }

  get endpointCount(): number {
    return this.#connections.length;
  }

  /** The next connection that is up; waits for one until `deadlineMs` (monotonic) or `signal`. */
  pick(deadlineMs: number, signal?: AbortSignal): Promise<Connection> {
    const ready = this.#nextReady();
    if (ready !== null) return Promise.resolve(ready);
    if (this.#closed) return Promise.reject(new ClosedError());
    if (this.#waiters.size >= WAITERS_MAX) {
      return Promise.reject(
        new EtcdError(GrpcCode.ResourceExhausted, "too many calls are waiting"),
      );
    }
    return new Promise((resolve, reject) =>
      this.#wait({ resolve, reject, timer: null, forgetSignal() {} }, deadlineMs, signal),
    );
  }

  #wait(waiter: Waiter, deadlineMs: number, signal: AbortSignal | undefined): void {
    const { clock } = this.#settings;
    const giveUp = (error: EtcdError) => {
      if (this.#waiters.delete(waiter)) {
        settle(waiter);
        waiter.reject(error);
      }
    };
    this.#waiters.add(waiter);
    if (deadlineMs !== Number.POSITIVE_INFINITY) {
      const delay = Math.max(0, deadlineMs - clock.monotonicMs());
      waiter.timer = clock.setTimer(delay, () => giveUp(this.#deadlineError()));
    }
    const abort = () => giveUp(new EtcdError(GrpcCode.Canceled, "context canceled"));
    signal?.addEventListener("abort", abort);
    waiter.forgetSignal = () => signal?.removeEventListener("abort", abort);
    for (const connection of this.#connections) connection.demand();
  }

  #deadlineError(): EtcdError {
    const failure = this.#lastFailure();
    const text = failure === "" ? "context deadline exceeded" : `latest balancer error: ${failure}`;
    return new EtcdError(GrpcCode.DeadlineExceeded, text);
  }

  #lastFailure(): string {
    for (const connection of this.#connections) {
      if (connection.lastFailure !== "") return connection.lastFailure;
    }
    return this.#parseFailure;
  }

  /** Takes a server that may hang only if there is no other. */
  #nextReady(): Connection | null {
    const count = this.#connections.length;
    let chosen: number | null = null;
    for (let i = 0; i < count; i++) {
      const place = (this.#next + i) % count;
      const connection = this.#connections[place]!;
      connection.refresh();
      if (connection.state !== "ready") continue;
      chosen ??= place;
      if (!connection.isDoubted) {
        chosen = place;
        break;
      }
    }
    if (chosen === null) return null;
    this.#next = (chosen + 1) % count;
    return this.#connections[chosen]!;
  }

  #changed(connection: Connection): void {
    if (this.#waiters.size === 0) {
      if (connection.state === "idle" && this.#connections.length > 1) connection.openLater();
    } else if (connection.state !== "ready") connection.demand();
    else {
      for (const waiter of [...this.#waiters]) {
        const ready = this.#nextReady();
        if (ready === null) return;
        this.#waiters.delete(waiter);
        settle(waiter);
        waiter.resolve(ready);
      }
    }
  }

  #rejectWaiters(error: EtcdError): void {
    for (const waiter of this.#waiters) {
      settle(waiter);
      waiter.reject(error);
    }
    this.#waiters.clear();
  }

  close(): void {
    this.#closed = true;
    this.#rejectWaiters(new ClosedError());
    for (const connection of this.#connections) connection.close();
  }
}
