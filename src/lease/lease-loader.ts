/**
 * Reads the leases of a database in steps, for a start or before a received snapshot replaces the
 * state.
 */
import { decodeLease } from "../api/index.ts";
import { budget } from "../base/budget.ts";
import { latin1Text } from "../base/bytes.ts";
import type { Cursor, Database } from "../database/index.ts";
import type { Lease } from "./lease.ts";

export class LeaseLoader {
  readonly leases = new Map<bigint, Lease>();
  readonly leaseOfKey = new Map<string, Lease>();
  readonly #cursor: Cursor;
  readonly #ttlSecondsMin: number;
  #isStarted = false;

  constructor(database: Database, ttlSecondsMin: number) {
    this.#cursor = database.cursor("lease");
    this.#ttlSecondsMin = ttlSecondsMin;
  }

  /** Reads leases until the budget is spent. Returns true when all are read. */
  step(): boolean {
    do {
      const found = this.#isStarted ? this.#cursor.next() : this.#cursor.first();
      this.#isStarted = true;
      if (!found) return true;
      this.#add(this.#cursor.value());
      budget.spend(1);
    } while (!budget.isSpent());
    return false;
  }

  /** Attaches a key to its lease, if that still exists. Called after all leases were read. */
  attach(key: Uint8Array, leaseId: bigint): void {
    const lease = this.leases.get(leaseId);
    if (lease === undefined) return;
    const text = latin1Text(key);
    lease.keys.add(text);
    this.leaseOfKey.set(text, lease);
  }

  #add(value: Uint8Array): void {
    const stored = decodeLease(value);
    this.leases.set(stored.ID, {
      id: stored.ID,
      ttlSeconds: Math.max(stored.TTL, this.#ttlSecondsMin),
      remainingTtlSeconds: stored.CheckpointedTTL || stored.RemainingTTL,
      expiryMs: Infinity,
      revokeIndex: 0,
      checkpointIndex: 0,
      queuedMs: Infinity,
      keys: new Set(),
      verdicts: null,
    });
  }
}
