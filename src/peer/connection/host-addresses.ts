/** Finds and compares the IP addresses of peers. */
import { ADDRCONFIG } from "node:dns";
import { isIP } from "node:net";
import { hostLookups } from "../../io/dns/index.ts";
import type { PeerSocket } from "./peer-socket.ts";

/** May call `done` synchronously. A host that cannot be resolved has no addresses. */
export type Resolve = (host: string, done: (addresses: readonly string[]) => void) => void;

/** Uses the options of a dial, and so shares its lookup and its last known addresses. */
export const resolveHost: Resolve = (host, done) => {
  if (host === "") return done([]);
  if (isIP(host) !== 0) return done([host]);
  hostLookups.forDial(host, { all: true, hints: ADDRCONFIG }, (_error, found) =>
    done(Array.isArray(found) ? found.map(({ address }) => address) : []),
  );
};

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
