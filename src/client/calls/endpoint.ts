/**
 * Address of one member as a user writes it: host:port, http://, https://, unix://path or unixs://path.
 * Without a scheme, TLS is used exactly when any TLS option was given, as etcd's client does. A missing port
 * becomes 2379, a missing host before a port is this machine.
 */
const CLIENT_PORT = 2379;
const PORT_MAX = 65535;

export interface Endpoint {
  /** Text that the user wrote; shown in outputs. */
  readonly name: string;
  readonly tls: boolean;
  /** Host and port, or the path of a unix socket. */
  readonly host: string;
  readonly port: number;
  readonly path: string;
  /** Host and port for :authority and error texts. */
  readonly authority: string;
}

export type EndpointResult = { endpoint: Endpoint } | { failure: string };

export function parseEndpoint(name: string, tlsConfigured: boolean): EndpointResult {
  const text = name.trim();
  const unix = /^(unixs?):(?:\/\/)?(.*)$/i.exec(text);
  if (unix) {
    const path = unix[2]!;
    if (path === "") return { failure: "dial unix: missing address" };
    const tls = unix[1]!.toLowerCase() === "unixs";
    return { endpoint: { name, tls, host: "", port: 0, path, authority: "localhost" } };
  }
  // Only scheme and address of a URL count: no credentials, no path, no query.
  const url = /^(https?):\/\/(?:[^/?#]*@)?([^/?#]*)/i.exec(text);
  const tls = url ? url[1]!.toLowerCase() === "https" : tlsConfigured;
  const parts = splitAddress(url ? url[2]! : text);
  if ("failure" in parts) return { failure: `dial tcp: ${parts.failure}` };
  const { host, port } = parts;
  const authority = `${host.includes(":") ? `[${host}]` : host}:${port}`;
  return { endpoint: { name, tls, host, port, path: "", authority } };
}

/** The failures are in the words of Go's dialer, which runbooks quote. */
function splitAddress(address: string): { host: string; port: number } | { failure: string } {
  if (address === "") return { failure: "missing address" };
  const match = /^(?:\[([^[\]]+)\]|([^:[\]]*))(?::(.*))?$/s.exec(address);
  if (match === null) {
    const isOpen = address.startsWith("[") && !address.includes("]");
    const why = isOpen ? "missing ']' in address" : "too many colons in address";
    return { failure: `address ${address}: ${why}` };
  }
  const [, bracketed, plain, digits] = match;
  if (digits?.includes(":")) return { failure: `address ${address}: too many colons in address` };
  if (digits !== undefined && !/^[0-9]+$/.test(digits)) {
    return { failure: `lookup tcp/${digits}: unknown port` };
  }
  const port = digits === undefined ? CLIENT_PORT : Number(digits);
  if (port > PORT_MAX) return { failure: `address ${port}: invalid port` };
  return { host: bracketed ?? (plain || "localhost"), port };
}
