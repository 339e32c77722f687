/**
 * State that the parts of the store share: the database, the index, and the newest and the compact
 * revision.
 *
 * Invariant: every revision in the index above the compact revision has its row in the database.
 */
import { budget } from "../base/budget.ts";
import { type Database, DatabaseDamage } from "../database/index.ts";
import { type KeyIndex, PastCounts } from "./key-index/index.ts";
import { PrefixTotals } from "./prefix-totals.ts";
import { RecordReader } from "./record.ts";
import { RecordBlocks } from "./record-blocks.ts";

const HOT_SLOTS = 4096;
/** Largest record in the cache, which has 4096 places. */
const HOT_RECORD_BYTES_MAX = 4096;
/** Largest buffer that a cached record may keep alive. A record in a larger page is copied. */
const HOT_BUFFER_BYTES_MAX = 4096;
const BLOCK_BYTES_MAX = 32 * 1024 * 1024;
const NO_RECORD = new Uint8Array(0);

export class StoreCore {
  readonly database: Database;
  readonly index: KeyIndex;
  /** Newest complete revision; 1 in an empty store. */
  revision = 1;
  /** Last compacted revision; -1 before the first compaction. */
  compactRevision = -1;
  /** Latest revision that may have many changes or bytes. The sizes of loaded revisions are not known. */
  largeRevision = 0;
  /** True once the database has another state. Only data in memory may then be read here. */
  isReplaced = false;
  /** Compact revision when the first segment of the checkpoint's file was written, or NaN. */
  checkpointCompacted = Number.NaN;
  /** True while the index and the database hold changes of a transaction that has not ended. */
  hasOpenChanges = false;
  readonly reader = new RecordReader();
  totals = new PrefixTotals();
  readonly blocks: RecordBlocks;
  readonly past: PastCounts;
  // Cache of the newest records of keys that are often read, which saves two thirds of such a read.
  // The entry id gives the place, which counts only if the revision is the same.
  readonly #hotMains = new Float64Array(HOT_SLOTS);
  readonly #hotSubs = new Uint32Array(HOT_SLOTS);
  readonly #hotRecords: Uint8Array[] = new Array(HOT_SLOTS);

  constructor(database: Database, index: KeyIndex) {
    this.database = database;
    this.index = index;
    this.past = new PastCounts(index);
    const record = (main: number, sub: number) => this.record(main, sub);
    this.blocks = new RecordBlocks(index, record, BLOCK_BYTES_MAX);
  }

  /** Latest revision of which the index holds a change. */
  get indexRevision(): number {
    return this.hasOpenChanges ? this.revision + 1 : this.revision;
  }

  /**
   * Returns a core with this index and these revisions over another database that holds the same
   * rows.
   */
  over(database: Database): StoreCore {
    const core = new StoreCore(database, this.index);
    core.revision = this.revision;
    core.compactRevision = this.compactRevision;
    core.largeRevision = this.largeRevision;
    return core;
  }

  /** Returns the newest record of a living entry. */
  newestRecord(id: number): Uint8Array {
    const main = this.index.mod(id);
    const sub = this.index.sub(id);
    const slot = id & (HOT_SLOTS - 1);
    // (main, sub) names one change of one key, so the id need not be compared.
    if (this.#hotMains[slot] === main && this.#hotSubs[slot] === sub)
      return this.#hotRecords[slot]!;
    const record = this.record(main, sub);
    if (record.length <= HOT_RECORD_BYTES_MAX) {
      this.#hotMains[slot] = main;
      this.#hotSubs[slot] = sub;
      const isInLargePage =
        record.byteOffset > 0 && record.buffer.byteLength > HOT_BUFFER_BYTES_MAX;
      this.#hotRecords[slot] = isInLargePage ? record.slice() : record;
    }
    return record;
  }

  /** Empties the caches of records, which would otherwise keep those of removed keys alive. */
  dropCaches(): void {
    this.blocks.clear();
    this.#hotMains.fill(0);
    this.#hotRecords.fill(NO_RECORD);
  }

  /** Returns the record of a revision that the index names. For `peeks`, see `BucketReader.peek`. */
  record(main: number, sub: number, peeks: boolean = false): Uint8Array {
    const record = this.database.getRevision(main, sub, peeks);
    if (record === undefined) {
      throw new DatabaseDamage(this.database.path, `revision ${main}.${sub} is missing`);
    }
    budget.spendItem(record.length);
    return record;
  }
}
