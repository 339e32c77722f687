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
): Lease {
  return {
    id,
    ttlSeconds,
    ttlMs,
    remainingTtlSeconds,
    deadlineMs,
    expiryMs: Infinity,
    queuedMs: Infinity,
    revokeIndex: 0,
    promotion: 0,
  };
}
