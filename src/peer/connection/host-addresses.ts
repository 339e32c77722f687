/** Compares the IP addresses of peers. */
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
