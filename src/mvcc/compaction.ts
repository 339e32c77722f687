/**
 * Removes the rows of a compaction in slices: those up to its revision that no read can reach. It
 * also prunes the key index. Each key keeps its newest revision at or before the compacted one, and
 * a deletion only at exactly that revision, because a watch from there must see it (etcd#18089,
 * etcd#19179). If the newest revision's row goes, the stored compact revision stands for it
 * (etcd#17780).
 *
 * A key whose deletion stays keeps only its row and leaves the index. Otherwise a member that is too
 * full for any put could never free that memory, because only a write makes a later revision.
 *
 * The sweep also computes the hash that etcd compares after compactions: CRC-32C over the bucket's
 * name, all rows in (previous compact revision, revision], and the older rows that stay.
 */
import { assert } from "../base/assert.ts";
import { budget } from "../base/budget.ts";
import { copyRange, utf8 } from "../base/bytes.ts";
import { crc32c } from "../base/crc32c.ts";
import { DatabaseDamage, revisionKey, type SweptRow } from "../database/index.ts";
import { TOMBSTONE_BIT } from "./key-index/index.ts";
import type { StoreCore } from "./store-core.ts";
import { removeVersionDeadlines } from "./version-deadlines.ts";

/** Result for etcd's log line `finished scheduled compaction` and its metrics. */
export interface CompactionResult {
  readonly revision: number;
  readonly previousRevision: number;
  /** CRC-32C as etcd computes it. */
  readonly hash: number;
  /** False if a restart interrupted an earlier sweep, so that the hash lacks rows. */
  readonly hashUsable: boolean;
  readonly removedRows: number;
  readonly keptRows: number;
}

/** Units of the budget for finding a leaf or for judging a row, apart from its size. */
const LOOKUP_UNITS = 2;

export class CompactionSweep {
  readonly revision: number;
  readonly previousRevision: number;
  readonly #core: StoreCore;
  readonly #hashUsable: boolean;
  #hash = crc32c(utf8("key"));
  /** Key of the next row; null after the last one. */
  #next: Uint8Array | null = revisionKey(0, 0, false);
  /** Row at which the current step stopped in the middle of a page. */
  #cutOffAt: Uint8Array | null = null;
  /** Number of rows that the current step may still look at. */
  #rowsLeft = 0;
  #removed = 0;
  #kept = 0;
  /** Size of the page that is being judged. */
  #leafBytes = 0;
  /** Size of the pages that lost only some rows. They stay in memory until they are committed. */
  rewrittenBytes = 0;
  #key = new Uint8Array(0);

  constructor(core: StoreCore, revision: number, previousRevision: number, hashUsable: boolean) {
    this.#core = core;
    this.revision = revision;
    this.previousRevision = previousRevision;
    this.#hashUsable = hashUsable;
  }

  /**
   * Works until the budget is spent or `rowsMax` rows are examined. Returns true when the sweep is
   * done. Rows that are not durable yet are committed first, because rows are removed from the tree.
   */
  step(rowsMax: number): boolean {
    const { database, index } = this.#core;
    if (database.firstVolatile() <= this.revision) {
      database.commit();
      return false;
    }
    this.#rowsLeft = rowsMax;
    while (this.#next !== null) {
      this.#next = this.#sweepLeaf(this.#next);
      if (this.#next !== null && (this.#rowsLeft <= 0 || budget.isSpent())) return false;
    }
    while (!removeVersionDeadlines(database, this.revision)) if (budget.isSpent()) return false;
    if (!index.shrinkStep()) return false;
    if (this.#removed > 0) this.#core.dropCaches();
    return true;
  }

  /** Judges the rows of one leaf, so that no step reads a page that it has no budget for. */
  #sweepLeaf(from: Uint8Array): Uint8Array | null {
    const removed = this.#removed;
    const kept = this.#kept;
    this.#cutOffAt = null;
    this.#leafBytes = 0;
    budget.spend(LOOKUP_UNITS);
    const next = this.#core.database.sweep(from, 1, this.#judge);
    if (this.#removed > removed && this.#kept > kept) this.rewrittenBytes += this.#leafBytes;
    return this.#cutOffAt ?? next;
  }

  /** Number of rows that were looked at. */
  get rows(): number {
    return this.#removed + this.#kept;
  }

  result(): CompactionResult {
    assert(this.#next === null, "the sweep is over");
    return {
      revision: this.revision,
      previousRevision: this.previousRevision,
      hash: this.#hash,
      hashUsable: this.#hashUsable,
      removedRows: this.#removed,
      keptRows: this.#kept,
    };
  }

  /** Allocates nothing for a row, because collecting that garbage would delay all puts. */
  readonly #judge = (row: SweptRow): "keep" | "remove" | "stop" => {
    const { main, tombstone, bytes } = row;
    if (main > this.revision) return "stop";
    if (this.#rowsLeft-- === 0) {
      this.#cutOffAt = bytes.slice(row.keyStart, row.keyEnd);
      return "stop";
    }
    budget.spend(LOOKUP_UNITS);
    budget.spendItem(row.valueEnd - row.valueStart);
    this.#leafBytes = Math.max(this.#leafBytes, bytes.length);
    const keeps = this.#decide(row);
    if (this.#isHashed(main, tombstone, keeps)) {
      const hash = crc32c(bytes, this.#hash, row.keyStart, row.keyEnd);
      this.#hash = crc32c(bytes, hash, row.valueStart, row.valueEnd);
    }
    if (keeps) this.#kept++;
    else this.#removed++;
    return keeps ? "keep" : "remove";
  };

  /** Returns whether the row stays. Prunes the key at its first row. */
  #decide({ main, sub, tombstone, bytes, valueStart, valueEnd }: SweptRow): boolean {
    // Such a row stays as in etcd, because all members must hash the same rows.
    if (valueStart === valueEnd) return true;
    const { index, reader, database } = this.#core;
    if (!reader.read(bytes, valueStart, valueEnd)) {
      throw new DatabaseDamage(
        database.path,
        `the record of revision ${main}.${sub} cannot be read`,
      );
    }
    const id = index.find(this.#keyOf(bytes, reader.keyStart, reader.keyEnd));
    const isLastDeletion = tombstone && main === this.revision;
    // The index may have dropped such a deletion before a restart interrupted the sweep.
    if (id === 0 || !index.prune(id, this.revision)) return isLastDeletion;
    if (!index.locate(id, this.revision)) return isLastDeletion;
    const found = tombstone ? (sub | TOMBSTONE_BIT) >>> 0 : sub;
    if (index.foundMain !== main || index.foundSub !== found) return false;
    if (isLastDeletion && index.mod(id) === main) index.remove(id);
    return true;
  }

  /**
   * Returns a copy that is valid until the next call. Most keys have the length of the one before.
   */
  #keyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
    const length = end - start;
    if (this.#key.length !== length) this.#key = new Uint8Array(length);
    copyRange(bytes, start, end, this.#key, 0);
    return this.#key;
  }

  #isHashed(main: number, tombstone: boolean, keeps: boolean): boolean {
    if (main <= this.previousRevision && !keeps) return false;
    return !(main === this.previousRevision && tombstone);
  }
}
