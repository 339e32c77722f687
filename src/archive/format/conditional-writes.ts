/** Tests and records whether a store lets only one write of a name succeed, on which the order of the log depends. */
import { utf8 } from "../../base/bytes.ts";
import type { ObjectStore } from "../../io/index.ts";

/** Simultaneous writes of one name. */
const WRITERS = 4;

const GENERAL_ADVICE =
  "Some stores support conditional writes only without versioning. " +
  "Use a bucket without versioning, a later version of the store, or another store";

export class ConditionalWrites {
  /** Whether the store has overwritten an existing object in the latest test. */
  areIgnored = false;
  /** Whether simultaneous writes have always had one winner; null until that was tested. */
  areAtomic: boolean | null = null;
  readonly #store: ObjectStore;

  constructor(store: ObjectStore) {
    this.#store = store;
  }

  /** Returns why the store cannot be trusted, with the remedy, or null. */
  defect(): string | null {
    const { url } = this.#store;
    const known = this.#store.knownDefect?.() ?? null;
    const advice = known ?? GENERAL_ADVICE;
    if (this.areIgnored) {
      return `${url} ignores conditional writes (If-None-Match), so it cannot be used for an archive. ${advice}`;
    }
    if (this.areAtomic !== false && known === null) return null;
    return (
      `conditional writes (If-None-Match) to ${url} are not atomic, ` +
      `so overlapping instances can overwrite each other's writes. ${advice}`
    );
  }

  /** Returns whether at most one of several simultaneous writes creates an unused name. Throws ObjectStoreError. */
  async hasOneWinner(name: string): Promise<boolean> {
    // The contents differ, because a retried write takes an identical object for its own.
    const writes = Array.from({ length: WRITERS }, (_, writer) =>
      this.#store.create(name, utf8(String(writer))),
    );
    // A store may reject the losers with any error.
    const outcomes = await Promise.allSettled(writes);
    const winners = outcomes.filter((each) => each.status === "fulfilled" && each.value).length;
    if (winners === 0) await Promise.all(writes);
    return winners <= 1;
  }
}
