/** Holds the facts about a member, and gives its current condition to everything that depends on it. */
import type { EtcdError } from "../../api/index.ts";
import type { Store } from "../../mvcc/index.ts";
import type { Membership } from "../../state/cluster/index.ts";
import { type Condition, conditionOf, type Facts } from "../condition/condition.ts";
import { allows, type Operation } from "../condition/restrictions.ts";

export class ServingState {
  readonly facts: Facts;

  constructor(facts: Facts) {
    this.facts = facts;
  }

  condition(): Condition {
    return conditionOf(this.facts);
  }

  /** Returns the error for a request that the member must not serve now, or null. */
  check(operation: Operation, request?: object): EtcdError | null {
    for (const { state, error } of this.condition().restrictions)
      if (!allows(state, operation, request)) return error;
    return null;
  }
}

/**
 * Returns whether a cluster has neither been restored nor has any trace of a key. The revision does not show that,
 * because a quorum recovery or a takeover also raises it.
 */
export function isBlank(store: Store, membership: Membership, isReadable = true): boolean {
  if (store.revision() === 1) return true;
  if (membership.restores.last !== null || store.indexSize().entries > 0) return false;
  // If clients have deleted every key, the latest deletion outlasts any compaction.
  return !isReadable || store.readChanges(store.revision(), 0, () => false) === "end";
}
