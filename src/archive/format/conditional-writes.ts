/** Records whether a store lets only one write of a name succeed, on which the order of the log depends. */
import type { ObjectStore } from "../../io/index.ts";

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
}
