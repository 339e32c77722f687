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

const UNIX_URL = /^(unixs?):(?:\/\/)?(.*)$/i;
/** Only scheme and address of a URL count: no credentials, no path, no query. */
const HTTP_URL = /^(https?):\/\/(?:[^/?#]*@)?([^/?#]*)/i;
const ADDRESS = /^(?:\[([^[\]]+)\]|([^:[\]]*))(?::(.*))?$/s;
const DIGITS = /^\d+$/;

export function parseEndpoint(name: string, tlsConfigured: boolean): EndpointResult {
  const endpoint = endpointOf(name, tlsConfigured);
  return endpoint === null ? { failure: failureOf(name.trim()) } : { endpoint };
}

/** Returns null if the name is invalid. */
export function endpointOf(name: string, tlsConfigured: boolean): Endpoint | null {
  const text = name.trim();
  const unix = UNIX_URL.exec(text);
  const url = unix ?? HTTP_URL.exec(text);
  const tls = url ? /s$/i.test(url[1]!) : tlsConfigured;
  const address = url?.[2] ?? text;
  if (address === "") return null;
  if (unix) return { name, tls, host: "", port: 0, path: address, authority: "localhost" };
  const [match, bracketed, plain, digits = `${CLIENT_PORT}`] = ADDRESS.exec(address) ?? [];
  const port = Number(digits);
  if (!match || !DIGITS.test(digits) || port > PORT_MAX) return null;
  const host = bracketed ?? (plain || "localhost");
  const authority = `${host.includes(":") ? `[${host}]` : host}:${port}`;
  return { name, tls, host, port, path: "", authority };
}

/** Explains why `endpointOf` rejects a name, in the words of Go's dialer, which runbooks quote. */
function failureOf(text: string): string {
  if (UNIX_URL.test(text)) return "dial unix: missing address";
  const address = HTTP_URL.exec(text)?.[2] ?? text;
  if (address === "") return "dial tcp: missing address";
  const digits = ADDRESS.exec(address)?.[3];
  if (digits === undefined || digits.includes(":")) {
    const isOpen = address.startsWith("[") && !address.includes("]");
    const why = isOpen ? "missing ']' in address" : "too many colons in address";
    return `dial tcp: address ${address}: ${why}`;
  }
  if (!DIGITS.test(digits)) return `dial tcp: lookup tcp/${digits}: unknown port`;
  return `dial tcp: address ${Number(digits)}: invalid port`;
}
