/**
 * The quota of a shared bucket until `ctl config set` stores another one. It suits a function with 256 MB. All releases
 * must agree on it, because the smallest quota would decide how much history stays.
 */
export const SHARED_QUOTA_BYTES = 16 << 20;
