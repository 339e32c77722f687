/**
 * Connections of a load run, spread over the endpoints and reopened when they are lost. Slot s
 * always uses connection s % size.
 */
import {
  type Dial,
  type Endpoint,
  isTlsByDefault,
  isTokenError,
  parseEndpoint,
  type TlsOptions,
} from "../../../client/index.ts";
import { type ConnectionOwner, LoadConnection } from "../wire/load-connection.ts";
import { openSocket } from "../wire/open-socket.ts";

const REDIAL_PAUSE_MS = 200;

/** Endpoints under load, with the credentials for them. */
export interface Target {
  readonly endpoints: readonly string[];
  readonly tls: TlsOptions | undefined;
  readonly token: string | null;
  readonly dialTimeoutMs: number;
  readonly dial?: Dial;
  /** Returns the token that replaces a rejected one. Without it, such a call counts as an error. */
  readonly renewToken?: (rejected: string | null) => Promise<string | null>;
}

export interface CallListener {
  /**
   * Called when a call ends. `code` 0 means success; `atMs` is the time at which the answer
   * arrived.
   */
  onAnswer(slot: number, code: number, message: string, atMs: number): void;
  onBytes?(slot: number, bytes: Buffer, from: number, to: number, atMs: number): void;
  /** Sends the call of a slot again, and returns false if it must not be repeated. */
  resend?(slot: number): boolean;
  onBatch(): void;
  onLost(index: number, slots: readonly number[], reason: string): void;
  /** Called when a lost connection is open again. */
  onRestored(index: number): void;
}

/** The part of ConnectionSet that a run uses. */
export interface LoadConnections {
  readonly size: number;
  open(): Promise<void>;
  of(slot: number): Pick<LoadConnection, "start" | "send" | "flush"> | null;
  abandon(index: number, reason: string): void;
  close(): void;
}

export type Connect = (count: number, path: string, listener: CallListener) => LoadConnections;

export function connectTo(target: Target): Connect {
  return (count, path, listener) => new ConnectionSet(target, count, path, listener);
}

export class ConnectionSet implements ConnectionOwner, LoadConnections {
  readonly size: number;
  onBytes?: ConnectionOwner["onBytes"];
  readonly #target: Target;
  readonly #path: string;
  readonly #listener: CallListener;
  readonly #endpoints: Endpoint[];
  readonly #connections: (LoadConnection | null)[];
  readonly #opening = new Map<LoadConnection, (failure: Error | null) => void>();
  readonly #timers = new Set<ReturnType<typeof setTimeout>>();
  #isClosed = false;

  constructor(target: Target, size: number, path: string, listener: CallListener) {
    this.size = size;
    this.#target = target;
    this.#path = path;
    this.#listener = listener;
    this.#endpoints = target.endpoints.map((name) => {
      const parsed = parseEndpoint(name, isTlsByDefault(target.tls));
      if ("failure" in parsed) throw new Error(parsed.failure);
      return parsed.endpoint;
    });
    this.#connections = new Array<LoadConnection | null>(size).fill(null);
    if (listener.onBytes !== undefined) {
      this.onBytes = (connection, slot, bytes, from, to) =>
        listener.onBytes!(slot, bytes, from, to, connection.receivedMs);
    }
  }

  /** Opens all connections. Fails with the first error. */
  async open(): Promise<void> {
    const all = this.#connections.map((_, index) => this.#dial(index));
    await Promise.all(all);
  }

  /** Returns the connection of a slot, or null while it accepts no calls. */
  of(slot: number): LoadConnection | null {
    const connection = this.#connections[slot % this.size]!;
    return connection?.isUsable ? connection : null;
  }

  abandon(index: number, reason: string): void {
    this.#connections[index]?.abandon(reason);
  }

  close(): void {
    this.#isClosed = true;
    for (const timer of this.#timers) clearTimeout(timer);
    for (const connection of this.#connections) connection?.close();
  }

  onReady(connection: LoadConnection): void {
    this.#opening.get(connection)?.(null);
  }

  onAnswer(connection: LoadConnection, slot: number, code: number, message: string): void {
    const { renewToken } = this.#target;
    if (code === 0 || renewToken === undefined || !isTokenError({ message })) {
      this.#listener.onAnswer(slot, code, message, connection.receivedMs);
      return;
    }
    const resend = (token: string | null): void => {
      connection.setToken(token);
      if (this.#listener.resend?.(slot)) return;
      this.#listener.onAnswer(slot, code, message, connection.receivedMs);
      this.#listener.onBatch();
    };
    renewToken(connection.token).then(resend, () => resend(connection.token));
  }

  onBatch(): void {
    this.#listener.onBatch();
  }

  onLost(connection: LoadConnection, slots: readonly number[], reason: string): void {
    this.#opening.get(connection)?.(new Error(reason));
    const index = this.#connections.indexOf(connection);
    if (index < 0 || this.#isClosed) return;
    this.#connections[index] = null;
    this.#redialLater(index);
    this.#listener.onLost(index, slots, reason);
  }

  async #dial(index: number): Promise<void> {
    const { tls, token, dialTimeoutMs, dial } = this.#target;
    const endpoint = this.#endpoints[index % this.#endpoints.length]!;
    const socket = await openSocket(endpoint, tls, dialTimeoutMs, dial);
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    const { authority } = endpoint;
    const head = { path: this.#path, authority, tls: endpoint.tls, token };
    const connection = new LoadConnection(socket, head, this);
    await this.#settled(connection, endpoint);
    this.#connections[index] = connection;
  }

  /** Waits for the server's first SETTINGS frame. */
  #settled(connection: LoadConnection, endpoint: Endpoint): Promise<void> {
    return new Promise((resolve, reject) => {
      const finish = (failure: Error | null) => {
        clearTimeout(timer);
        this.#opening.delete(connection);
        if (failure === null) {
          resolve();
          return;
        }
        connection.close();
        reject(new Error(`cannot connect to ${endpoint.name}: ${failure.message}`));
      };
      const { dialTimeoutMs } = this.#target;
      const late = new Error(`no HTTP/2 SETTINGS frame was received within ${dialTimeoutMs} ms`);
      const timer = dialTimeoutMs > 0 ? setTimeout(() => finish(late), dialTimeoutMs) : undefined;
      this.#opening.set(connection, finish);
    });
  }

  #redialLater(index: number): void {
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      this.#dial(index).then(
        () => {
          if (!this.#isClosed) this.#listener.onRestored(index);
        },
        () => {
          if (!this.#isClosed) this.#redialLater(index);
        },
      );
    }, REDIAL_PAUSE_MS);
    this.#timers.add(timer);
  }
}
