/**
 * Removes leases that have a deadline but no keys, as the last resort of a full store. Releases 0.4.0 and 0.5.0 left
 * such a lease for every deleted key. They are kept until then, because old versions and exports still name them.
 */
import { budget, type Steps } from "../../base/budget.ts";
import type { Background, Clock } from "../../io/index.ts";
import type { Store } from "../../mvcc/index.ts";
import type { Lease, Lessor } from "../../state/lease/index.ts";
import type { Deadlines } from "./deadlines.ts";

const LEASES_PER_ENTRY_MAX = 512;
/** Minimum time between two searches. The state machine keeps recent leases, so a later search may remove more. */
const SEARCH_INTERVAL_MS = 30_000;

export interface UnusedLeasesParts {
  readonly lessor: Lessor;
  readonly store: Pick<Store, "compactRevision">;
  readonly deadlines: Pick<Deadlines, "removeUnused">;
  readonly background: Pick<Background, "run">;
  readonly clock: Pick<Clock, "monotonicMs">;
}

export class UnusedLeases {
  readonly #parts: UnusedLeasesParts;
  #nextSearchMs = 0;

  constructor(parts: UnusedLeasesParts) {
    this.#parts = parts;
  }

  /** Returns false if there is nothing to try. Otherwise it calls `done` after the removal, or on an error. */
  tryRemoving(done: () => void): boolean {
    const { lessor, store, clock } = this.#parts;
    if (lessor.firstDetachedAt <= store.compactRevision()) {
      // The leader is already removing these.
      done();
      return true;
    }
    if (lessor.deadlineCount() === 0 || clock.monotonicMs() < this.#nextSearchMs) return false;
    this.#nextSearchMs = Number.POSITIVE_INFINITY;
    this.#removeNext(lessor.leases(), () => {
      this.#nextSearchMs = clock.monotonicMs() + SEARCH_INTERVAL_MS;
      done();
    });
    return true;
  }

  #removeNext(leases: Iterator<Readonly<Lease>>, done: () => void): void {
    const { background, deadlines } = this.#parts;
    background.run(this.#findUnused(leases), (ids) => {
      const succeed = (): void => this.#removeNext(leases, done);
      if (ids.length === 0) done();
      else deadlines.removeUnused(ids, { succeed, fail: done });
    });
  }

  *#findUnused(leases: Iterator<Readonly<Lease>>): Steps<bigint[]> {
    const ids: bigint[] = [];
    while (ids.length < LEASES_PER_ENTRY_MAX) {
      const { done, value } = leases.next();
      if (done) break;
      if (this.#parts.lessor.isUnusedSince(value, Number.POSITIVE_INFINITY)) ids.push(value.id);
      if (budget.isSpent()) yield;
    }
    return ids;
  }
}
