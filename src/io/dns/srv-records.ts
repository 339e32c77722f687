/**
 * Looks up DNS SRV records, which list the members of a cluster, for the first start of a member
 * and for etcdctl.
 */
import { isNoName, lookupErrorText } from "./network-error.ts";

/**
 * Function of node:dns used here; satisfied by the system's resolver and by one with its own
 * servers.
 */
export interface SrvResolver {
  resolveSrv(name: string): Promise<{ readonly name: string; readonly port: number }[]>;
}

export interface SrvTarget {
  readonly host: string;
  readonly port: number;
}

interface SrvLookupFailure {
  readonly failure: string;
  /** Whether records may exist, because no name server has denied that or refused the name. */
  readonly isTemporary: boolean;
}

/** Returns the hosts and ports behind a name, in the order of the answer. */
export async function lookupSrv(
  resolver: SrvResolver,
  name: string,
): Promise<SrvTarget[] | SrvLookupFailure> {
  try {
    const records = await resolver.resolveSrv(name);
    const targets = records
      .map((record) => ({ host: record.name.replace(/\.$/, ""), port: record.port }))
      // The target "." means that there is no such service (RFC 2782).
      .filter(({ host }) => host !== "");
    if (targets.length > 0) return targets;
    return { failure: `lookup ${name}: no records`, isTemporary: false };
  } catch (error) {
    const isTemporary = !isNoName(error) && (error as NodeJS.ErrnoException).code !== "EREFUSED";
    return { failure: `lookup ${name}: ${lookupErrorText(error)}`, isTemporary };
  }
}

export function srvUrl(scheme: "http" | "https", { host, port }: SrvTarget): string {
  return `${scheme}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}
