/** Finds out from the history of its keys whether a transaction without a response was applied. */
import {
  isSameRecord,
  type KeyRecord,
  type Store,
  type StoredRecord,
  type Transaction,
} from "./store.ts";

/** Maximum number of revisions that are searched, and the number that are read at once. */
const REVISIONS_MAX = 10_000;
const CONCURRENT_READS = 16;

export class AppliedRevision {
  readonly #store: Store;
  readonly #puts: readonly KeyRecord[];
  readonly #deletes: readonly Uint8Array[];
  /** The transaction was not applied at or before this revision. */
  #searched: number;

  /** `puts` must not be empty. `before` is a revision from before the transaction was first sent. */
  constructor(store: Store, { puts, deletes }: Transaction, before: number) {
    this.#store = store;
    this.#puts = puts;
    this.#deletes = deletes;
    this.#searched = before;
  }

  /** Returns the revision of the transaction, or null if it has not been applied so far. */
  async find(): Promise<number | null | "unknown"> {
    const latest = await this.#read(this.#puts[0]!, 0);
    // If nobody has touched the keys since, no history is needed.
    const modified = latest.record?.revision ?? 0;
    if (modified > this.#searched && (await this.#hasAllWrites(modified, 0))) return modified;
    if (latest.revision - this.#searched > REVISIONS_MAX) return "unknown";
    try {
      return await this.#search(latest.revision);
    } catch (error) {
      if (this.#store.failureOf(error) === "compacted") return "unknown";
      throw error;
    }
  }

  /** etcd's API has no call for the history of a key, so the first key is read at every revision. */
  async #search(last: number): Promise<number | null> {
    while (this.#searched < last) {
      const length = Math.min(last - this.#searched, CONCURRENT_READS);
      const states = await Promise.all(
        Array.from({ length }, (_, i) => this.#read(this.#puts[0]!, this.#searched + 1 + i)),
      );
      for (const { record, revision } of states) {
        if (record?.revision !== revision) continue;
        if (await this.#hasAllWrites(revision, revision)) return revision;
      }
      this.#searched += length;
    }
    return null;
  }

  /** Returns whether the state at revision `at` has all the puts, written at `modified`, and all the deletes. */
  async #hasAllWrites(modified: number, at: number): Promise<boolean> {
    for (const put of this.#puts) {
      const { record } = await this.#read(put, at);
      if (record?.revision !== modified || !isSameRecord(put, record)) return false;
    }
    // A copy by somebody else has the same puts as a move.
    for (const key of this.#deletes) {
      if ((await this.#read({ key }, at)).record !== undefined) return false;
    }
    return true;
  }

  async #read(
    { key }: Pick<KeyRecord, "key">,
    revision: number,
  ): Promise<{ readonly record: StoredRecord | undefined; readonly revision: number }> {
    const request = { key, isPrefix: false, after: undefined, revision, limit: 1 };
    const page = await this.#store.readPage(request);
    return { record: page.records[0], revision: page.revision };
  }
}
