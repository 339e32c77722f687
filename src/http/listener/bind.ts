/** Opens the port or the socket file of a listener, or uses a socket that is open already. */
import { lstatSync, unlinkSync } from "node:fs";
import type { Server } from "node:net";
import { listenHost } from "../../base/listen-host.ts";
import type { ListenAddress } from "./address.ts";

const BACKLOG = 1024;

export interface BindOptions {
  /** Returns a new descriptor, which the listener will close, of a socket on which a supervisor already listens. */
  readonly descriptor?: (() => number) | undefined;
  /**
   * Allows other processes to listen on the same port. The system distributes connections among
   * them.
   */
  readonly reusePort?: boolean;
}

export function bind(
  server: Server,
  address: ListenAddress,
  { descriptor, reusePort = false }: BindOptions,
  ready: () => void,
): void {
  if (descriptor !== undefined) server.listen({ fd: descriptor() }, ready);
  else if (address.kind === "unix") {
    removeStaleSocket(address.path);
    server.listen({ path: address.path, backlog: BACKLOG }, ready);
  } else {
    const { host, port } = address;
    server.listen({ host: listenHost(host), port, backlog: BACKLOG, reusePort }, ready);
  }
}

export function removeStaleSocket(path: string): void {
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (stat?.isSocket()) unlinkSync(path);
}
