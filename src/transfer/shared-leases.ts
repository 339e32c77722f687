/**
 * Keeps keys on one lease if they have the same lease in their source. A put with a deadline gets a lease that only the
 * cluster knows, so one key of each group is written first, and the others are attached to the lease that it has then.
 */
import { compare } from "./bytes.ts";
import { withRetries } from "./reads.ts";
import { type Guard, type KeyRecord, type Store, TransferError } from "./store.ts";

const GROUPS_MAX = 2_000_000;
/** The filter takes 4 MiB, and mistakes about one of 5,000 leases among a million for a shared one. */
const FILTER_INDEX_BITS = 20;
/** Number of keys of a remaining lease that are looked up in the earlier state. */
const SIBLINGS_MAX = 16;

export interface LeaseGroup {
  /** Latest deadline of the keys, which differ if the lease was renewed between their deletions or their pages. */
  deadlineMs: number;
  /** A version in the destination that has the group's lease. */
  anchor: Guard | undefined;
  /** True if keys of the group still have the very lease that they had in the source. */
  readonly remains?: boolean;
}

/** Finds the leases that several records have, without an entry for each lease of a single key. */
export class SharedLeases {
  /** A Bloom filter of the leases so far. A false positive only causes a group with one key. */
  #seen: Int32Array | undefined;
  readonly #groups = new Map<string, LeaseGroup>();

  /** Counts a record of the source. `anchor` is its copy, if the destination already has one. */
  add(lease: string, deadlineMs: number, anchor?: Guard): void {
    if (!this.#wasSeen(lease)) return;
    const group = this.#groups.get(lease) ?? { deadlineMs, anchor };
    this.#set(lease, group);
    group.deadlineMs = Math.max(group.deadlineMs, deadlineMs);
    group.anchor ??= anchor;
  }

  /** Notes that `hasSibling` is true for a key of this lease. */
  keep(lease: string): void {
    this.#set(lease, { deadlineMs: 0, anchor: undefined, remains: true });
  }

  groupOf(lease: string | undefined): LeaseGroup | undefined {
    return lease === undefined ? undefined : this.#groups.get(lease);
  }

  #set(lease: string, group: LeaseGroup): void {
    if (this.#groups.set(lease, group).size <= GROUPS_MAX) return;
    throw new TransferError("too many keys share their leases; select a part of them at a time");
  }

  #wasSeen(lease: string): boolean {
    let hash = 0;
    for (let at = 0; at < lease.length; at++) hash = mix(hash + lease.charCodeAt(at));
    const other = mix(hash + 1);
    const bits = (1 << other) | (1 << (other >>> 5)) | (1 << (other >>> 10));
    const index = hash >>> (32 - FILTER_INDEX_BITS);
    this.#seen ??= new Int32Array(1 << FILTER_INDEX_BITS);
    const wasSeen = (this.#seen[index]! & bits) === bits;
    this.#seen[index]! |= bits;
    return wasSeen;
  }
}

function mix(value: number): number {
  const product = Math.imul(value, 0x9e3779b1);
  return product ^ (product >>> 15);
}

/** Reads a key in the state from which earlier versions are restored. */
export type PastReader = (key: Uint8Array) => Promise<KeyRecord | undefined>;

/** Returns whether another key still has the lease that it shared with this earlier version. */
export async function hasSibling(
  store: Store,
  { key, lease, expiry }: KeyRecord,
  readPast: PastReader,
): Promise<boolean> {
  if (expiry === undefined) return false;
  const keys = await withRetries(store, async () => store.keysOfLease?.(lease!));
  for (const other of keys?.slice(0, SIBLINGS_MAX) ?? []) {
    // An equal ID proves nothing by itself, because a moved key takes its lease along.
    if (compare(other, key) !== 0 && (await readPast(other))?.lease === lease) return true;
  }
  return false;
}
