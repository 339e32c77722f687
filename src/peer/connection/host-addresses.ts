/** Compares the IP addresses of peers. */
import type { ListenAddress } from "../wire/hello.ts";
import type { PeerSocket } from "./peer-socket.ts";

/** A listener for both families shows an IPv4 peer as `::ffff:1.2.3.4`. */
export function addressOf({ remoteAddress }: PeerSocket): string {
  return remoteAddress?.replace(/^::ffff:(?=\d+\.)/, "") ?? "a Unix socket";
}

/** An IPv6 address has many spellings, and its zone differs between machines. */
export function hasAddress(addresses: readonly string[], address: string): boolean {
  const canonical = (text: string): string =>
    URL.parse(`http://[${text.replace(/%.*/, "")}]`)?.hostname ?? text;
  return addresses.map(canonical).includes(canonical(address));
}

/** Replaces a wildcard with the connection's own address, which differs from the one that the peer sees behind NAT. */
export function withoutWildcard({ host, port }: ListenAddress, socket: PeerSocket): ListenAddress {
  const own = hasAddress(["", "0.0.0.0", "::"], host) ? (socket.localAddress ?? "") : host;
  return { host: own.replace(/^::ffff:(?=\d+\.)/, ""), port };
}
