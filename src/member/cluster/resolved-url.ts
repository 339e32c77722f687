/** Resolves the hosts of peer URLs, so that two spellings of one address can be compared. */
import { hostLookups, lookupErrorText } from "../../io/dns/index.ts";
import { type Clock, pause } from "../../io/index.ts";
import { parseFlagUrl } from "../settings/urls.ts";

/** Time for which a failed lookup is retried, as in etcd. DNS may not have a new pod's name yet. */
const RETRY_FOR_MS = 30_000;
const RETRY_MS = 1000;

/** Returns the address of a host, or rejects. */
export type HostLookup = (host: string) => Promise<string>;

export const lookUpOnce: HostLookup = (host) => hostLookups.addressOf(host);

/** Returns a lookup that logs each failure and retries. */
export function retryingLookup(
  clock: Clock,
  logger: { warn(message: string, fields: Record<string, string>): void },
  lookup: HostLookup = lookUpOnce,
): HostLookup {
  return async (host) => {
    const deadlineMs = clock.monotonicMs() + RETRY_FOR_MS;
    for (;;) {
      try {
        return await lookup(host);
      } catch (error) {
        if (clock.monotonicMs() >= deadlineMs) throw error;
        const fields = { host, "retry-interval": "1s", error: errorText(host, error) };
        logger.warn("failed to resolve URL Host", fields);
        await pause(clock, RETRY_MS);
      }
    }
  };
}

export interface ResolvedUrls {
  /** Each resolved URL, with an address in place of its host. */
  readonly addresses: ReadonlyMap<string, string>;
  /** The error of a failed lookup, if there was one. */
  readonly resolveError: string | undefined;
}

/**
 * Resolves the URLs that appear in only one of two lists. Lists of different lengths cannot match,
 * so they are not resolved. localhost is kept, because both sides usually use that name.
 */
export async function resolveDifferences(
  a: readonly string[],
  b: readonly string[],
  lookup: HostLookup,
): Promise<ResolvedUrls> {
  const addresses = new Map<string, string>();
  let resolveError: string | undefined;
  const resolve = async (text: string): Promise<void> => {
    const url = parseFlagUrl(text);
    if ("failure" in url || url.host === "" || url.host === "localhost") return;
    try {
      const address = await lookup(url.host);
      const host = address.includes(":") ? `[${address}]` : address;
      addresses.set(text, `${url.scheme}://${host}:${url.port}`);
    } catch (error) {
      resolveError ??= `failed to resolve "${text}" (${errorText(url.host, error)})`;
    }
  };
  const different = [...a, ...b].filter((url) => a.includes(url) !== b.includes(url));
  if (a.length === b.length) await Promise.all(different.map(resolve));
  return { addresses, resolveError };
}

function errorText(host: string, error: unknown): string {
  return `lookup ${host}: ${lookupErrorText(error)}`;
}
