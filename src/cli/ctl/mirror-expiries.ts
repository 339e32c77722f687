/**
 * Follows the deadlines of a mirror's leased keys. A renewal causes no event, so each lease is read again shortly
 * before it would end, and each copy has a deadline of its own that is a little later than that of its source.
 */
import type { KeyValue, LeaseTimeToLiveResponse, PutRequestInit } from "../../api/index.ts";
import { latin1Text } from "../../base/bytes.ts";
import { expiryAfter, forAll } from "../../client/index.ts";
import type { Clock } from "../../io/index.ts";

/** Time that the mirror has to pass on a renewal that came at the last moment. */
const GRACE_MS = 2000;
/** A lease reports its remaining time in whole seconds. */
const PRECISION_MS = 1000;
/** Share of a lease's remaining time after which it is read again. */
const WAIT_SHARE = 7 / 8;
/** Maximum number of concurrent reads of leases. Each key may have its own, and the source may be far away. */
const READS_MAX = 512;

/** The version of a key that the destination has. */
export interface LeasedKey extends Pick<KeyValue, "lease" | "mod_revision"> {
  /** The source's key as Latin-1. */
  readonly name: string;
  /** The source's deadline when the copy was last written, or 0 if it is not known. */
  deadlineMs: number;
  dueMs: number;
}

interface Expiry {
  readonly deadlineMs: number;
  readonly ttlMs: number;
}

type LeaseReader = (lease: bigint) => Promise<LeaseTimeToLiveResponse>;

function needsRead({ lease, ttl_ms }: KeyValue): boolean {
  return Boolean(lease) && !ttl_ms;
}

export class MirrorExpiries {
  readonly #clock: Clock;
  readonly #readLease: LeaseReader;
  readonly #keys = new Map<string, LeasedKey>();
  /** The expiries of the versions that `copy` has read last, and the time until which they may be used. */
  #recent = new WeakMap<KeyValue, Expiry>();
  #recentUntilMs = 0;

  constructor(clock: Clock, readLease: LeaseReader) {
    this.#clock = clock;
    this.#readLease = readLease;
  }

  /** Notes a version or a deletion. Its lease is due at once, unless `copy` gives it a deadline. */
  follow({ key, lease, mod_revision }: KeyValue): LeasedKey | undefined {
    const name = latin1Text(key);
    if (!lease) return void this.#keys.delete(name);
    const leased = { name, lease, mod_revision, deadlineMs: 0, dueMs: 0 };
    this.#keys.set(name, leased);
    return leased;
  }

  /**
   * Follows these versions and deletions, and returns the fields that the put of each needs to expire. The leases of
   * `upcoming` versions are read along with theirs, so that not every revision costs a round trip to the source.
   */
  async copy(
    kvs: readonly KeyValue[],
    upcoming: () => KeyValue[] = () => [],
  ): Promise<(PutRequestInit | undefined)[]> {
    const isOutdated = this.#clock.monotonicMs() > this.#recentUntilMs;
    const needed = kvs.filter(needsRead);
    if (needed.some((kv) => isOutdated || !this.#recent.has(kv))) {
      const all = [...needed, ...upcoming().filter(needsRead).slice(0, READS_MAX)];
      const expiries = await this.#read(all);
      this.#recent = new WeakMap(all.map((kv) => [kv, expiries.get(kv.lease)!]));
      this.#recentUntilMs = this.#clock.monotonicMs() + PRECISION_MS;
    }
    return kvs.map((kv) => {
      const leased = this.follow(kv);
      const known = kv.ttl_ms ? { deadlineMs: kv.expires_ms!, ttlMs: kv.ttl_ms } : undefined;
      return leased && this.#fieldsOf(leased, known ?? this.#recent.get(kv)!);
    });
  }

  due(): LeasedKey[] {
    const nowMs = this.#clock.monotonicMs();
    return [...this.#keys.values().filter(({ dueMs }) => dueMs <= nowMs)];
  }

  /** Reads the leases of keys that were due, and returns the fields for those whose deadline has moved. */
  async moved(due: readonly LeasedKey[]): Promise<Map<LeasedKey, PutRequestInit>> {
    const keys = due.filter((leased) => this.#keys.get(leased.name) === leased);
    const expiries = await this.#read(keys);
    const moved = new Map<LeasedKey, PutRequestInit>();
    for (const leased of keys) {
      const expiry = expiries.get(leased.lease)!;
      // If the lease has ended, an event follows.
      if (expiry.ttlMs === 0) this.#keys.delete(leased.name);
      else if (Math.abs(expiry.deadlineMs - leased.deadlineMs) <= PRECISION_MS) this.#wait(leased);
      else moved.set(leased, this.#fieldsOf(leased, expiry));
    }
    return moved;
  }

  async #read(keys: readonly Pick<KeyValue, "lease">[]): Promise<Map<bigint, Expiry>> {
    const expiries = new Map<bigint, Expiry>();
    const read = async (lease: bigint): Promise<void> => {
      const { TTL, grantedTTL } = await this.#readLease(lease);
      const deadlineMs = Math.round(this.#clock.wallMs()) + TTL * 1000 + PRECISION_MS;
      expiries.set(lease, { deadlineMs, ttlMs: grantedTTL * 1000 });
    };
    await forAll([...new Set(keys.map(({ lease }) => lease))], read, READS_MAX);
    return expiries;
  }

  #fieldsOf(leased: LeasedKey, { deadlineMs, ttlMs }: Expiry): PutRequestInit {
    leased.deadlineMs = deadlineMs;
    // etcd gets a lease for the remaining time. Only a deadline keeps the TTL for a renewal in the destination.
    const fields: PutRequestInit = expiryAfter(this.#wait(leased) + GRACE_MS);
    fields.deadline = { expires_ms: deadlineMs + GRACE_MS, ttl_ms: ttlMs };
    return fields;
  }

  /** Schedules the next read of a key's lease, and returns the time that the key has left. */
  #wait(leased: LeasedKey): number {
    const leftMs = Math.max(0, leased.deadlineMs - this.#clock.wallMs());
    leased.dueMs = this.#clock.monotonicMs() + Math.max(0, leftMs - PRECISION_MS) * WAIT_SHARE;
    return leftMs;
  }
}
