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

/** Returns the expiry of a lease that has a deadline. */
export function expiryOf(lease: Readonly<Lease>): Pick<Lease, "deadlineMs" | "ttlMs"> {
  const { deadlineMs, ttlMs, ttlSeconds } = lease;
  return { deadlineMs, ttlMs: ttlMs || ttlSeconds * 1000 };
}
