/** What happens when a key is overwritten or deleted while it is attached to a lease. The numbers are stored. */
export const LeaseRule = {
  /** Nothing is recorded. This is the rule of ordinary leases, and of those that 0.4.0 and 0.5.0 granted. */
  plain: 0,
  /** The deadline is recorded with the replaced version. The lease remains, because older versions depend on it. */
  recorded: 1,
  /**
   * The deadline is recorded, and the lease ends when its last key is deleted. After an overwrite, a client may attach
   * the key again, so the lease remains until the history that names it has been compacted.
   */
  ofPut: 2,
  /** The deadline is recorded, and the lease ends when its last key is deleted or overwritten. */
  ofGrant: 3,
} as const;

/** A copy of the state of a lease. Times are milliseconds on the leader's lease clock. */
export interface Lease {
  readonly id: bigint;
  /** Granted time to live in seconds, to which a renewal returns. */
  ttlSeconds: number;
  /** Part of `ttlSeconds` that a member added to reach its own minimum. Other members may not have added it. */
  raisedBySeconds: number;
  /** Exact time to live if the lease belongs to a put with a TTL, and otherwise 0. */
  ttlMs: number;
  /** Seconds that were left at the last checkpoint, or 0. A new leader begins with these. */
  remainingTtlSeconds: number;
  /** Wall-clock time at which it expires whoever leads, in milliseconds since 1970; 0 if it has no deadline. */
  deadlineMs: number;
  /** One of `LeaseRule`. */
  rule: number;
  /** Revision of the latest put that took the last key from a lease with the rule `ofPut`, or 0. */
  detachedAt: number;
  /** Time when it expires; Infinity on members that do not lead. */
  expiryMs: number;
  /** Time of its entry in the expiry queue, or Infinity if it has none. */
  queuedMs: number;
  /** Log index of the revocation that this member awaits while leading, or 0. */
  revokeIndex: number;
  /** Number of the promotion to which the three fields above belong. */
  promotion: number;
}

export function newLease(
  id: bigint,
  ttlSeconds: number,
  remainingTtlSeconds: number,
  deadlineMs: number,
  ttlMs: number = 0,
  rule: number = LeaseRule.plain,
  detachedAt: number = 0,
): Lease {
  return {
    id,
    ttlSeconds,
    raisedBySeconds: 0,
    ttlMs,
    remainingTtlSeconds,
    deadlineMs,
    rule,
    detachedAt,
    expiryMs: Infinity,
    queuedMs: Infinity,
    revokeIndex: 0,
    promotion: 0,
  };
}

/** Shortest lease in election timeouts, as in etcd. */
const TTL_ELECTIONS_MIN = 1.5;

/** Returns the minimum TTL of a member with this election timeout, in whole seconds. */
export function ttlSecondsMinFor(electionTimeoutMs: number): number {
  return Math.ceil((TTL_ELECTIONS_MIN * electionTimeoutMs) / 1000);
}

/** Raises the TTL of a lease to this member's minimum. */
export function raiseTtl(lease: Lease, ttlSecondsMin: number): void {
  const addedSeconds = Math.max(0, ttlSecondsMin - lease.ttlSeconds);
  lease.ttlSeconds += addedSeconds;
  lease.raisedBySeconds += addedSeconds;
}

/** Returns the TTL that every member honors whatever its settings, which is the one that clients are told. */
export function promisedSeconds({ ttlSeconds, raisedBySeconds }: Readonly<Lease>): number {
  return ttlSeconds - raisedBySeconds;
}

/** Returns the expiry of a lease that has a deadline. */
export function expiryOf(lease: Readonly<Lease>): Pick<Lease, "deadlineMs" | "ttlMs"> {
  const { deadlineMs, ttlMs, ttlSeconds } = lease;
  return { deadlineMs, ttlMs: ttlMs || ttlSeconds * 1000 };
}
