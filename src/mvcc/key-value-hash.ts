/**
 * Computes HashKV: a CRC-32C over the bucket's name and the rows up to a revision. Of the rows at
 * or before the compact revision, only those count that exist at the hashed revision, because
 * members remove the others at their own pace. A deletion at exactly the compact revision does not
 * count, because older versions of etcd remove it.
 *
 * So the hash depends only on the revision and the compact revision, and is equal on all members.
 * It also equals a compaction's hash for the same two revisions. etcd's hash differs in one case:
 * if no key exists at the revision, etcd counts all rows that are left.
 *
 * It runs in steps over one committed state. The index changes in the meantime, but not for
 * revisions that are not compacted.
 */
import { assert } from "../base/assert.ts";
import { budget } from "../base/budget.ts";
import { utf8 } from "../base/bytes.ts";
import { crc32c } from "../base/crc32c.ts";
import { DatabaseDamage, type DatabaseSnapshot, type RevisionRows } from "../database/index.ts";
import { TOMBSTONE_BIT } from "./key-index/index.ts";
import { isBareRevision } from "./record.ts";
import type { StoreCore } from "./store-core.ts";

export interface KeyValueHash {
  readonly hash: number;
  readonly compactRevision: number;
  readonly hashRevision: number;
}

/** Hash of a store without rows. */
export const EMPTY_HASH = crc32c(utf8("key"));

export class KeyValueHashTask {
  readonly #newestCore: () => StoreCore;
  /** The store's core when the rows were pinned. Its index belongs to them. */
  #core: StoreCore;
  readonly #revision: number;
  #compactRevision = -1;
  #snapshot: DatabaseSnapshot | null = null;
  #rows: RevisionRows | null = null;
  #hash = EMPTY_HASH;
  #result: KeyValueHash | null = null;

  constructor(newestCore: () => StoreCore, revision: number) {
    this.#newestCore = newestCore;
    this.#core = newestCore();
    this.#revision = revision;
  }

  /**
   * Hashes rows until the budget is spent. Returns false if more are left, or "compacted"
   * if they were removed.
   */
  step(): boolean | "compacted" {
    if (this.#snapshot === null) this.#core = this.#newestCore();
    if (this.#revision < this.#core.compactRevision) {
      this.close();
      return "compacted";
    }
    const rows = this.#rows ?? this.#begin();
    if (rows === null) return false;
    do {
      if (!rows.next() || rows.main > this.#revision) {
        this.close();
        const compactRevision = this.#compactRevision;
        this.#result = { hash: this.#hash, compactRevision, hashRevision: this.#revision };
        return true;
      }
      const value = rows.value();
      budget.spendItem(value.length);
      if (this.#counts(rows, value)) this.#hash = crc32c(value, crc32c(rows.key(), this.#hash));
    } while (!budget.isSpent());
    return false;
  }

  result(): KeyValueHash {
    assert(this.#result !== null, "the hash is done");
    return this.#result;
  }

  /** Releases the committed state. The last step does so, too. */
  close(): void {
    this.#snapshot?.close();
    this.#snapshot = null;
    this.#rows = null;
  }

  #begin(): RevisionRows | null {
    const { database, compactRevision } = this.#core;
    if (database.firstVolatile() <= this.#revision) {
      database.commit();
      return null;
    }
    this.#compactRevision = compactRevision;
    this.#snapshot = database.openSnapshot("scan");
    this.#rows = this.#snapshot.rows(0, 0);
    return this.#rows;
  }

  #counts(rows: RevisionRows, value: Uint8Array): boolean {
    const { main, sub, tombstone } = rows;
    if (main > this.#compactRevision) return true;
    if (tombstone) return false;
    if (isBareRevision(value)) return true;
    const { index, reader, database } = this.#core;
    if (!reader.read(value)) {
      throw new DatabaseDamage(
        database.path,
        `the record of revision ${main}.${sub} cannot be read`,
      );
    }
    const id = index.find(value.subarray(reader.keyStart, reader.keyEnd));
    if (id === 0 || !index.locate(id, this.#revision)) return false;
    return index.foundMain === main && index.foundSub === sub && sub < TOMBSTONE_BIT;
  }
}
