/** Reads --distributed-tracing-address, which etcd passes to gRPC as the name of a target. */

/** Targets that are resolved by the system. One that names its own DNS server is not supported. */
const HOST_AND_PORT =
  /^(?:(?:dns|passthrough):(?:\/\/\/|\/)?)?((?:\[[^[\]/]+\]|[^:[\]/\s]*):(?<port>\d+))$/;
const URL_WITH_PORT = /^(https?:\/\/(?:\[[^[\]/]+\]|[^:[\]/\s]+):(?<port>\d+))(?:\/.*)?$/;
const PORT_MAX = 65535;

/** Returns the address as an endpoint of the client, or null if it has neither a port nor a socket. */
export function collectorEndpoint(address: string): string | null {
  const text = address.trim();
  const match = HOST_AND_PORT.exec(text) ?? URL_WITH_PORT.exec(text);
  const port = Number(match?.groups?.port);
  if (port > 0 && port <= PORT_MAX) return match![1]!;
  if (/^unix-abstract:./.test(text)) return text.replace("unix-abstract:", "unix:\0");
  return /^unixs?:(?!\/\/$)./.test(text) ? text : null;
}
