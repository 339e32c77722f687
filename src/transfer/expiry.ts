/** Decides whether an earlier version of a key can be written again, and converts its expiry to and from JSON. */
import { withRetries } from "./reads.ts";
import type { Expiry, KeyRecord, LeaseState, Store } from "./store.ts";

/** Maximum number of leases whose state is remembered. */
const KNOWN_LEASES_MAX = 10_000;

/**
 * "unrecorded" means that the version's own deadline is not known, so the key can only be attached to its lease again,
 * whose deadline a later write may have moved.
 */
export type ExpiryState = "valid" | "expired" | "unrecorded";

const EXPIRY_STATES: Readonly<Record<LeaseState, ExpiryState>> = {
  ended: "expired",
  renewed: "valid",
  deadline: "unrecorded",
};

export function hasPassed(store: Pick<Store, "wallMs">, expiry: Expiry | undefined): boolean {
  return expiry !== undefined && expiry.deadlineMs <= store.wallMs();
}

/** Returns a function that checks the deadline or the lease of a record. It caches the state of leases. */
export function expiryChecker(
  store: Store,
): (record: Pick<KeyRecord, "lease" | "expiry">) => Promise<ExpiryState> {
  const known = new Map<string, LeaseState>();
  return async ({ lease, expiry }) => {
    if (expiry !== undefined) return hasPassed(store, expiry) ? "expired" : "valid";
    if (lease === undefined) return "valid";
    const state = known.get(lease) ?? (await withRetries(store, () => store.leaseState(lease)));
    if (known.size === KNOWN_LEASES_MAX) known.clear();
    known.set(lease, state);
    return EXPIRY_STATES[state];
  };
}

/** The fields of an expiry in the HTTP API and in export files. */
export interface ExpiryJson {
  readonly expiresAt?: string | undefined;
  readonly ttlMs?: number | undefined;
}

export function expiryToJson(expiry: Expiry | undefined): ExpiryJson {
  if (expiry === undefined) return {};
  return { expiresAt: new Date(expiry.deadlineMs).toISOString(), ttlMs: expiry.ttlMs };
}

/** A deadline without a TTL is that of the lease, and not necessarily that of the version. */
export function expiryOfJson({ expiresAt, ttlMs }: ExpiryJson): Expiry | undefined {
  if (expiresAt === undefined || ttlMs === undefined) return undefined;
  return { deadlineMs: Date.parse(expiresAt), ttlMs };
}
