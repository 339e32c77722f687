/** Parses listen URLs, and formats addresses like Go. */
import type { Socket } from "node:net";

export type ListenAddress =
  | { readonly kind: "tcp"; readonly tls: boolean; readonly host: string; readonly port: number }
  | { readonly kind: "unix"; readonly tls: boolean; readonly path: string };

/**
 * Parses http, https, unix and unixs URLs. The path of a unix URL is everything after the scheme.
 */
export function parseListenUrl(url: string): ListenAddress {
  const unix = /^(unixs?):\/\/(.+)$/.exec(url);
  if (unix !== null) return { kind: "unix", tls: unix[1] === "unixs", path: unix[2]! };
  const tcp = /^(https?):\/\/(\[[^\]]*\]|[^:/]*):(\d{1,5})\/?$/.exec(url);
  if (tcp === null || Number(tcp[3]) > 65_535) {
    throw new Error(`URL must be http(s)://host:port or unix(s)://path: ${url}`);
  }
  let host = tcp[2]!.startsWith("[") ? tcp[2]!.slice(1, -1) : tcp[2]!;
  // Go listens on one address of a name and prefers IPv4. Other systems may resolve localhost only
  // to ::1.
  if (host === "localhost") host = "127.0.0.1";
  return { kind: "tcp", tls: tcp[1] === "https", host, port: Number(tcp[3]) };
}

/** Returns host:port, [host]:port for IPv6, or "@" for a unix socket. */
export function peerAddressOf(socket: Socket): string {
  return addressText(socket.remoteAddress, socket.remotePort);
}

/** Like `peerAddressOf`, for this end of the connection. */
export function localAddressOf(socket: Socket): string {
  return addressText(socket.localAddress, socket.localPort);
}

function addressText(host: string | undefined, port: number | undefined): string {
  if (host === undefined) return "@";
  // A listener for both families shows IPv4 clients as `::ffff:1.2.3.4`.
  const address = host.replace(/^::ffff:(?=\d+\.)/, "");
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}
