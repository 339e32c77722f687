/**
 * Checks that every listening address is free, before the data directory is touched. A port in use
 * must not leave behind a new member with settings that can no longer be changed.
 */

import { createServer, type Server } from "node:net";
import { listenHost } from "../../base/listen-host.ts";
import { ConfigProblem } from "./config-problem.ts";
import type { Config } from "./flag-table.ts";
import { parseFlagUrl, sharedPorts } from "./urls.ts";

/** Checks all listening addresses together, because two settings may name the same one. */
export async function checkBinds(
  config: Config,
  /** Number of client ports that a supervisor has opened and handed over. */
  handedSockets = 0,
): Promise<ConfigProblem | null> {
  const opened: Server[] = [];
  try {
    for (const { host, port } of tcpAddresses(config, handedSockets)) {
      const bound = await tryBind(host, port, config["socket-reuse-port"]);
      if (typeof bound === "string") return new ConfigProblem("start", bound);
      opened.push(bound);
    }
    return null;
  } finally {
    await Promise.all(opened.map((server) => new Promise((closed) => server.close(closed))));
  }
}

/** Returns the error that `checkBinds` has on every machine, because two listeners need the same port. */
export function overlapProblem(config: Config): ConfigProblem | null {
  if (config["socket-reuse-port"]) return null;
  const addresses = tcpAddresses(config, 0).filter(({ port }) => port !== 0);
  const isAny = (host: string): boolean => (listenHost(host) ?? "::") === "::";
  const second = addresses.find(({ host, port }, position) =>
    addresses
      .slice(0, position)
      .some(
        (first) => first.port === port && (first.host === host || [first.host, host].some(isAny)),
      ),
  );
  if (second === undefined) return null;
  const error = { code: "EADDRINUSE" } as NodeJS.ErrnoException;
  return new ConfigProblem("start", bindErrorText(second.host, second.port, error));
}

function tcpAddresses(config: Config, handedSockets: number): { host: string; port: number }[] {
  const urls = [
    ...config["listen-peer-urls"],
    ...sharedPorts(config["listen-client-urls"])
      .map(({ url }) => url)
      .slice(handedSockets),
    ...sharedPorts(config["listen-client-http-urls"]).map(({ url }) => url),
    ...config["listen-metrics-urls"],
  ];
  return urls.flatMap((text) => {
    const url = parseFlagUrl(text);
    if ("failure" in url || url.scheme.startsWith("unix")) return [];
    return { host: url.host === "localhost" ? "127.0.0.1" : url.host, port: Number(url.port) };
  });
}

const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "address already in use",
  EADDRNOTAVAIL: "cannot assign requested address",
  EACCES: "permission denied",
};

/** Formats the error of a listener like Go. */
export function bindErrorText(host: string, port: number, error: NodeJS.ErrnoException): string {
  const where = host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
  return `listen tcp ${where}: bind: ${REASONS[error.code ?? ""] ?? error.message}`;
}

/** Returns the open server, or the error. */
function tryBind(host: string, port: number, reusePort: boolean): Promise<Server | string> {
  // A client that comes too early must not keep the server open.
  const server = createServer((socket) => socket.destroy());
  return new Promise((resolve) => {
    server.once("error", (error) => resolve(bindErrorText(host, port, error)));
    server.listen({ host: listenHost(host), port, reusePort }, () => resolve(server));
  });
}
