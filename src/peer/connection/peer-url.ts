/**
 * A peer URL in parts. Members advertise http and https URLs with host and port, and unix and unixs
 * URLs with a path.
 */
export interface PeerTarget {
  readonly isTls: boolean;
  /** Host without brackets; "" for unix sockets. */
  readonly host: string;
  readonly port: number;
  /** The path of a unix socket, else "". */
  readonly path: string;
}

/** User information, a query and a fragment are allowed and have no effect, as in etcd. */
const TCP_URL =
  /^(https?):\/\/(?:[^/?#]*@)?(?:\[([^\]/]+)\]|([^:/?#@[\]]+))(?::(\d+))?\/?(?:[?#].*)?$/;

/** Returns null if the text is not a peer URL. */
export function parsePeerUrl(url: string): PeerTarget | null {
  const unix = /^(unixs?):\/\/(.+)$/.exec(url);
  if (unix !== null) return { isTls: unix[1] === "unixs", host: "", port: 0, path: unix[2]! };
  const tcp = TCP_URL.exec(url);
  if (tcp === null) return null;
  const isTls = tcp[1] === "https";
  const port = tcp[4] === undefined ? (isTls ? 443 : 80) : Number(tcp[4]);
  if (port === 0 || port > 65_535) return null;
  // In a URL, the percent sign before the zone of an IPv6 address is escaped.
  return { isTls, host: tcp[2]?.replace("%25", "%") ?? tcp[3]!, port, path: "" };
}

/** The value of the Host header field. */
export function hostField(target: PeerTarget): string {
  if (target.host === "") return "localhost";
  return target.host.includes(":")
    ? `[${target.host}]:${target.port}`
    : `${target.host}:${target.port}`;
}
