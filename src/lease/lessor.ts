/**
 * Keeps the leases. The state machine grants, revokes and checkpoints them, and attaches keys. Only
 * the leader's clock renews and expires them; followers have no expiry times.  A lease never
 * expires early. A new leader starts every lease again with its full time, or the rest in its
 * checkpoint, plus an extension (etcd's promote). README.md says why that is enough.
 */

import { encodeLease, ProtoWriter } from "../api/index.ts";
import { ascending } from "../base/ascending.ts";
import { assert } from "../base/assert.ts";
import { latin1Bytes, latin1Text } from "../base/bytes.ts";
import type { Database } from "../database/index.ts";
import { ExpiryQueue } from "./expiry-queue.ts";
import { type KeyCover, KeyVerdicts } from "./key-verdicts.ts";
import type { Lease } from "./lease.ts";
import { RevokedKeys } from "./lease-keys.ts";
import { LeaseLoader } from "./lease-loader.ts";

export const LEASE_TTL_SECONDS_MAX = 9_000_000_000;

export type GrantProblem = "exists" | "ttl-too-large";

const QUEUE_SLACK = 1024;

export interface LessorOptions {
  /** Shortest time to live that is granted. */
  readonly ttlSecondsMin: number;
  /** Called for every granted lease, for metrics. */
  readonly granted?: (ttlSeconds: number) => void;
}

export class Lessor {
  readonly #database: Database;
  #leases: Map<bigint, Lease> = new Map();
  #leaseOfKey: Map<string, Lease> = new Map();
  readonly #queue = new ExpiryQueue();
  readonly #ttlSecondsMin: number;
  readonly #granted: (ttlSeconds: number) => void;
  #primary = false;

  constructor(database: Database, options: LessorOptions) {
    this.#database = database;
    this.#ttlSecondsMin = options.ttlSecondsMin;
    this.#granted = options.granted ?? (() => {});
    const loader = this.loaderOf(database);
    while (!loader.step());
    this.replaceBy(loader);
  }

  /**
   * Returns an object that reads the leases of a database in steps. The code that loads the store
   * attaches their keys.
   */
  loaderOf(database: Database): LeaseLoader {
    return new LeaseLoader(database, this.#ttlSecondsMin);
  }

  /** Continues with loaded leases. No lease expires until this member leads again. */
  replaceBy({ leases, leaseOfKey }: LeaseLoader): void {
    this.#leases = leases;
    this.#leaseOfKey = leaseOfKey;
    this.#queue.clear();
    this.#primary = false;
  }

  isPrimary(): boolean {
    return this.#primary;
  }

  count(): number {
    return this.#leases.size;
  }

  get(id: bigint): Lease | undefined {
    return this.#leases.get(id);
  }

  has(id: bigint): boolean {
    return this.#leases.has(id);
  }

  grant(id: bigint, ttlSeconds: number, nowMs: number): Lease | GrantProblem {
    if (ttlSeconds > LEASE_TTL_SECONDS_MAX) return "ttl-too-large";
    if (this.#leases.has(id)) return "exists";
    const lease: Lease = {
      id,
      ttlSeconds: Math.max(ttlSeconds, this.#ttlSecondsMin),
      remainingTtlSeconds: 0,
      expiryMs: Infinity,
      revokeIndex: 0,
      checkpointIndex: 0,
      queuedMs: Infinity,
      keys: new Set(),
      verdicts: null,
    };
    this.#leases.set(id, lease);
    this.#persist(lease);
    this.#granted(lease.ttlSeconds);
    if (this.#primary) this.#restart(lease, nowMs, 0);
    return lease;
  }

  /**
   * Removes a lease with its attachments. The caller deletes the keys, in the order of
   * `sortedKeys`.
   */
  revoke(id: bigint): void {
    const lease = this.#leases.get(id);
    assert(lease !== undefined, `revoking an unknown lease ${id}`);
    for (const key of lease.keys) this.#leaseOfKey.delete(key);
    this.#leases.delete(id);
    this.#database.delete("lease", leaseKey(id));
  }

  /**
   * Removes a lease from the table and the database, and returns its keys. The caller deletes each
   * key and calls `detach` for it, and may take many turns to do so.
   */
  beginRevoke(id: bigint): RevokedKeys {
    const lease = this.#leases.get(id);
    assert(lease !== undefined, `revoking an unknown lease ${id}`);
    this.#leases.delete(id);
    this.#database.delete("lease", leaseKey(id));
    return new RevokedKeys(lease.keys);
  }

  /** Returns the keys of a lease in the order of their bytes. */
  sortedKeys(id: bigint): Uint8Array[] {
    const keys = [...(this.#leases.get(id)?.keys ?? [])].sort(ascending);
    return keys.map(latin1Bytes);
  }

  /** Returns whether `cover` covers every key of a lease. True also for a lease without keys. */
  areKeysWithin(id: bigint, cover: KeyCover): boolean {
    const lease = this.#leases.get(id);
    if (lease === undefined || lease.keys.size === 0) return true;
    lease.verdicts ??= new KeyVerdicts();
    return lease.verdicts.areWithin(cover, lease.keys);
  }

  /** Attaches a key to a lease and detaches it from any other; 0n only detaches it. */
  attach(key: Uint8Array, id: bigint): void {
    if (id === 0n && this.#leaseOfKey.size === 0) return;
    const text = latin1Text(key);
    const before = this.#leaseOfKey.get(text);
    if (before !== undefined) {
      if (before.id === id) return;
      before.keys.delete(text);
      this.#leaseOfKey.delete(text);
    }
    if (id === 0n) return;
    const lease = this.#leases.get(id);
    assert(lease !== undefined, `attaching a key to an unknown lease ${id}`);
    lease.keys.add(text);
    lease.verdicts?.noteAttached(key, text);
    this.#leaseOfKey.set(text, lease);
  }

  /** Attaches keys as in another lessor over the same database. */
  attachAs(other: Lessor): void {
    for (const [key, { id }] of other.#leaseOfKey) this.attach(latin1Bytes(key), id);
  }

  detach(key: Uint8Array): void {
    this.attach(key, 0n);
  }

  leaseOfKey(key: Uint8Array): bigint {
    if (this.#leaseOfKey.size === 0) return 0n;
    return this.#leaseOfKey.get(latin1Text(key))?.id ?? 0n;
  }

  /**
   * Starts to expire leases, because this member leads. Every lease gets its time again, plus
   * `extendMs` for the time without a leader.
   */
  promote(nowMs: number, extendMs: number): void {
    this.#primary = true;
    this.#queue.clear();
    for (const lease of this.#leases.values()) {
      // Proposals from an earlier time as leader are applied, or never will be.
      lease.revokeIndex = 0;
      lease.checkpointIndex = 0;
      this.#restart(lease, nowMs, extendMs);
    }
  }

  demote(): void {
    this.#primary = false;
    this.#queue.clear();
    for (const lease of this.#leases.values()) lease.expiryMs = Infinity;
  }

  /**
   * Returns whether there is a checkpoint of the lease, maybe still on its way. A new leader would
   * grant only the rest in it, so the checkpoint must be undone through the log before the lease is
   * renewed.
   */
  isCheckpointed(lease: Lease, appliedIndex: number): boolean {
    return lease.remainingTtlSeconds > 0 || lease.checkpointIndex > appliedIndex;
  }

  /**
   * Gives a lease its full time again. Returns the seconds, or undefined if it is unknown or
   * expired.
   */
  renew(id: bigint, nowMs: number): number | undefined {
    assert(this.#primary, "only the leader renews leases");
    const lease = this.#leases.get(id);
    if (lease === undefined || lease.expiryMs <= nowMs) return undefined;
    assert(lease.remainingTtlSeconds === 0, `renewing the checkpointed lease ${id}`);
    this.#restart(lease, nowMs, 0);
    return lease.ttlSeconds;
  }

  /**
   * Returns the whole seconds that are left, rounded down as in etcd, or the full time if this
   * member does not lead.
   */
  remainingSeconds(lease: Lease, nowMs: number): number {
    if (lease.expiryMs === Infinity) return lease.ttlSeconds;
    return Math.trunc((lease.expiryMs - nowMs) / 1000) + 0;
  }

  /** Returns all leases, the next one to expire first. */
  byExpiry(): Lease[] {
    return [...this.#leases.values()].sort((a, b) =>
      a.expiryMs === b.expiryMs ? 0 : a.expiryMs < b.expiryMs ? -1 : 1,
    );
  }

  /**
   * Returns at most `countMax` expired leases. They are returned again after `retryMs`, in case
   * that the revocation is lost.
   */
  takeExpired(nowMs: number, countMax: number, retryMs: number): bigint[] {
    const due: bigint[] = [];
    while (due.length < countMax && this.#queue.nextTimeMs() <= nowMs) {
      const timeMs = this.#queue.nextTimeMs();
      const lease = this.#leases.get(this.#queue.pop());
      // The lease was revoked, or renewed, so that a later entry counts.
      if (lease === undefined || lease.queuedMs !== timeMs) continue;
      due.push(lease.id);
      this.#enqueue(lease, nowMs + retryMs);
    }
    return due;
  }

  /** Returns an expired lease to the queue, because its revocation could not be proposed. */
  expireAgain(id: bigint, timeMs: number): void {
    const lease = this.#leases.get(id);
    if (lease !== undefined) this.#enqueue(lease, timeMs);
  }

  /**
   * Returns the leases of more than `ttlSecondsMin` with their remaining seconds, for a checkpoint.
   * They are rounded up, so that a new leader is never early. Leases that lost no second since the
   * last checkpoint are left out.
   */
  remainders(nowMs: number, ttlSecondsMin: number): [Lease, number][] {
    const out: [Lease, number][] = [];
    for (const lease of this.#leases.values()) {
      const left = Math.ceil((lease.expiryMs - nowMs) / 1000);
      if (lease.ttlSeconds > ttlSecondsMin && left > 0 && left < fullSeconds(lease)) {
        out.push([lease, left]);
      }
    }
    return out;
  }

  checkpoint(id: bigint, remainingTtlSeconds: number): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    lease.remainingTtlSeconds = remainingTtlSeconds;
    this.#persist(lease);
  }

  #restart(lease: Lease, nowMs: number, extendMs: number): void {
    lease.expiryMs = nowMs + fullSeconds(lease) * 1000 + extendMs;
    if (this.#queue.size > 2 * this.#leases.size + QUEUE_SLACK) this.#rebuildQueue();
    this.#enqueue(lease, lease.expiryMs);
  }

  #enqueue(lease: Lease, timeMs: number): void {
    lease.queuedMs = timeMs;
    this.#queue.push(timeMs, lease.id);
  }

  /** Builds the queue again with the latest entry of every lease. */
  #rebuildQueue(): void {
    this.#queue.clear();
    for (const lease of this.#leases.values()) this.#queue.push(lease.queuedMs, lease.id);
  }

  #persist(lease: Lease): void {
    const writer = new ProtoWriter(32);
    encodeLease(writer, {
      ID: lease.id,
      TTL: lease.ttlSeconds,
      RemainingTTL: 0,
      CheckpointedTTL: lease.remainingTtlSeconds,
    });
    this.#database.put("lease", leaseKey(lease.id), writer.finish());
  }
}

/** Returns the time that a new leader grants: the whole time, or the rest of a checkpoint. */
function fullSeconds({ remainingTtlSeconds, ttlSeconds }: Lease): number {
  return remainingTtlSeconds > 0 ? remainingTtlSeconds : ttlSeconds;
}

function leaseKey(id: bigint): Uint8Array {
  const key = new Uint8Array(8);
  new DataView(key.buffer).setBigUint64(0, BigInt.asUintN(64, id));
  return key;
}
