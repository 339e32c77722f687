/**
 * Stores the outcomes of writes that have an idempotency key, in rows of the bucket `meta`
 * (docs/internals/formats/README.md). The rows are the whole state, so a snapshot brings its records.
 *
 * Time is counted in ticks. A tick is a time mark in the log that is later than the previous mark of
 * the same leader, however much later, so a jump of a clock counts as one second at most. A record
 * belongs to the generation of its tick, and is valid until the end of the next generation.
 */
import { concatBytes, copyPart, copyRange, equalBytes, utf8 } from "../../base/bytes.ts";
import { decodeCbor, encodeCbor } from "../../base/cbor.ts";
import { type Cursor, type Database, numberOf, uint64Bytes } from "../../database/index.ts";

/**
 * `Command.idempotency` has these three hashes, a byte that is 1 for an attempt (`CallContext.attemptsFor`), and the
 * ticks that its proposer had applied.
 */
export const USER_HASH_BYTES = 8;
export const KEY_HASH_BYTES = 16;
export const REQUEST_HASH_BYTES = 16;
export const ID_BYTES = USER_HASH_BYTES + KEY_HASH_BYTES;
const HASHES_BYTES = ID_BYTES + REQUEST_HASH_BYTES;
export const IDEMPOTENCY_BYTES = HASHES_BYTES + 1 + 8;

const PREFIX = utf8("cairnIdempotency");
const ID_AT = PREFIX.length + 8;
const USAGE_KEY_BYTES = ID_AT + USER_HASH_BYTES;
/** Sorts after the row of the clock, and before all others. */
const FIRST_ROW_KEY = concatBytes([PREFIX, uint64Bytes(0)]);
/** Sorts after the hash of every key. */
const AFTER_KEY_HASHES = new Uint8Array(KEY_HASH_BYTES + 1).fill(0xff);
const GENERATION_TICKS = 80;
/** A record that has so many ticks left outlasts a proposal that is made now. */
const PROPOSAL_TICKS = 16;
/** Ticks by which a proposer may be behind. A client retries for 30 seconds, so the sum is below a generation. */
const LAG_TICKS_MAX = 30;
/** Maximum size of the records of one user in one generation, about 700,000 small writes. */
const USER_BYTES_MAX = 64 << 20;
/** Size of a row in the file, apart from its key and value. */
const ROW_BYTES = 16;
/** Maximum numbers of expired rows that are deleted. A write deletes more than it adds. */
const DELETED_PER_WRITE = 4;
const DELETED_PER_MARK = 256;

export interface IdempotencyRecord {
  readonly isSameRequest: boolean;
  /** See recorded-outcome.ts. */
  readonly outcome: readonly number[];
}

type Clock = [ticks: number, term: number, second: number];

/** What every write needs to know about the rows. It is valid while the bucket has this `version`. */
interface Summary {
  version: number;
  /** Null before the first record. */
  readonly clock: Clock | null;
  /** No row has an earlier generation. */
  oldestGeneration: number;
  /** Key and value of the latest row with a user's total. */
  usageKey: Uint8Array;
  usedBytes: number;
}

export class IdempotencyRecords {
  readonly #database: Database;
  #summary: Summary | null = null;

  constructor(database: Database) {
    this.#database = database;
  }

  find(hashes: Uint8Array): IdempotencyRecord | null {
    const value = this.#valueAt(hashes, this.#ticks());
    if (value === undefined) return null;
    return {
      isSameRequest: equalBytes(value.subarray(0, REQUEST_HASH_BYTES), requestHashOf(hashes)),
      outcome: decodeCbor(value.subarray(REQUEST_HASH_BYTES)) as number[],
    };
  }

  /** Returns whether a command that is proposed now will find a record of this user and key. */
  willFind(hashes: Uint8Array): boolean {
    return this.#valueAt(hashes, this.#ticks() + PROPOSAL_TICKS) !== undefined;
  }

  /**
   * Returns whether a command comes from a member that was far behind, for example because it was frozen with the
   * request in its socket. A retry may have been applied since, and its record may have expired.
   */
  isOverdue(hashes: Uint8Array): boolean {
    return (
      this.#ticks() - numberOf(copyPart(hashes, HASHES_BYTES + 1, hashes.length)) > LAG_TICKS_MAX
    );
  }

  /** Returns the last field of `Command.idempotency` for a command that is proposed now. */
  stamp(): Uint8Array {
    return uint64Bytes(this.#ticks());
  }

  /** Returns whether the user may add another record. */
  hasRoom(hashes: Uint8Array): boolean {
    return this.#summaryFor(hashes).usedBytes < USER_BYTES_MAX;
  }

  add(hashes: Uint8Array, outcome: readonly number[]): void {
    const database = this.#database;
    if (this.#currentSummary().clock === null) database.put("meta", PREFIX, encodeCbor([0, 0, 0]));
    const ticks = this.#ticks();
    const generation = generationOf(ticks);
    const summary = this.#summaryFor(hashes);
    const key = rowKey(generation, hashes, ID_BYTES);
    const value = concatBytes([requestHashOf(hashes), encodeCbor(outcome)]);
    database.put("meta", key, value);
    summary.usedBytes += ROW_BYTES + key.length + value.length;
    database.put("meta", summary.usageKey, encodeCbor(summary.usedBytes));
    summary.oldestGeneration = Math.min(summary.oldestGeneration, generation);
    if (summary.oldestGeneration < generation - 1) {
      summary.oldestGeneration = this.#deleteExpired(ticks, DELETED_PER_WRITE);
    }
    summary.version = database.metaVersion();
  }

  /** Notes a time mark of the leader of `term`. It changes nothing unless there are records. */
  noteSecond(second: number, term: number): void {
    const { clock } = this.#currentSummary();
    if (clock === null || this.#firstRow() === null) return;
    const [before, lastTerm, lastSecond] = clock;
    const ticks = term === lastTerm && second > lastSecond ? before + 1 : before;
    this.#deleteExpired(ticks, DELETED_PER_MARK);
    this.#database.put("meta", PREFIX, encodeCbor([ticks, term, second]));
  }

  isEmpty(): boolean {
    return this.#firstRow() === null;
  }

  /** Returns the size of the records, except those being deleted. Reads one row per user and generation. */
  sizeBytes(): number {
    const cursor = this.#database.cursor("meta");
    let bytes = 0;
    let from = FIRST_ROW_KEY;
    while (cursor.seek(from) && isAtRow(cursor)) {
      const usage = cursor.key().slice(0, USAGE_KEY_BYTES);
      bytes += this.#usedBytes(usage);
      from = concatBytes([usage, AFTER_KEY_HASHES]);
    }
    return bytes;
  }

  /** Copies all rows to a database that has none. */
  copyTo(target: Database): void {
    this.#forEach((key, value) => target.put("meta", key.slice(), value.slice()));
  }

  deleteAll(): void {
    const keys: Uint8Array[] = [];
    this.#forEach((key) => keys.push(key.slice()));
    for (const key of keys) this.#database.delete("meta", key);
  }

  /** Reads the summary again if anything other than `add` has changed the bucket. */
  #currentSummary(): Summary {
    const version = this.#database.metaVersion();
    if (this.#summary?.version === version) return this.#summary;
    const value = this.#database.get("meta", PREFIX);
    const first = this.#firstRow();
    this.#summary = {
      version,
      clock: value === undefined ? null : (decodeCbor(value) as Clock),
      oldestGeneration: first === null ? Number.POSITIVE_INFINITY : generationIn(first),
      usageKey: FIRST_ROW_KEY,
      usedBytes: 0,
    };
    return this.#summary;
  }

  /** Returns the summary with the total of this user in the current generation. */
  #summaryFor(hashes: Uint8Array): Summary {
    const summary = this.#currentSummary();
    const key = rowKey(generationOf(this.#ticks()), hashes, USER_HASH_BYTES);
    if (!equalBytes(key, summary.usageKey)) {
      summary.usedBytes = this.#usedBytes(key);
      summary.usageKey = key;
    }
    return summary;
  }

  #ticks(): number {
    return this.#currentSummary().clock?.[0] ?? 0;
  }

  #valueAt(hashes: Uint8Array, ticks: number): Uint8Array | undefined {
    const generation = generationOf(ticks);
    return this.#valueIn(generation, hashes) ?? this.#valueIn(generation - 1, hashes);
  }

  #valueIn(generation: number, hashes: Uint8Array): Uint8Array | undefined {
    if (generation < this.#currentSummary().oldestGeneration) return undefined;
    return this.#database.get("meta", rowKey(generation, hashes, ID_BYTES));
  }

  #usedBytes(key: Uint8Array): number {
    const value = this.#database.get("meta", key);
    return value === undefined ? 0 : (decodeCbor(value) as number);
  }

  /** Returns the generation of the last row that it has seen. No remaining row has an earlier one. */
  #deleteExpired(ticks: number, rowsMax: number): number {
    const oldestValid = generationOf(ticks) - 1;
    let generation = 0;
    for (let count = 0; count < rowsMax; count++) {
      const key = this.#firstRow();
      if (key === null) break;
      generation = generationIn(key);
      if (generation >= oldestValid) break;
      this.#database.delete("meta", key);
    }
    return generation;
  }

  /** Returns the key of the first row of the oldest generation. */
  #firstRow(): Uint8Array | null {
    const cursor = this.#database.cursor("meta");
    return cursor.seek(FIRST_ROW_KEY) && isAtRow(cursor) ? cursor.key().slice() : null;
  }

  #forEach(visit: (key: Uint8Array, value: Uint8Array) => void): void {
    const cursor = this.#database.cursor("meta");
    for (let more = cursor.seek(PREFIX); more && isAtRow(cursor); more = cursor.next()) {
      visit(cursor.key(), cursor.value());
    }
  }
}

export function isAttempt(hashes: Uint8Array): boolean {
  return hashes[HASHES_BYTES] === 1;
}

function requestHashOf(hashes: Uint8Array): Uint8Array {
  return copyPart(hashes, ID_BYTES, HASHES_BYTES);
}

/** Generations begin with 1, so that each has a predecessor. */
function generationOf(ticks: number): number {
  return 1 + Math.floor(ticks / GENERATION_TICKS);
}

function generationIn(key: Uint8Array): number {
  return numberOf(copyPart(key, PREFIX.length, ID_AT));
}

/** Returns the key of a record or of a user's total, which ends with the first `idBytes` of the hashes. */
function rowKey(generation: number, hashes: Uint8Array, idBytes: number): Uint8Array {
  const key = new Uint8Array(ID_AT + idBytes);
  key.set(PREFIX);
  key.set(uint64Bytes(generation), PREFIX.length);
  copyRange(hashes, 0, idBytes, key, ID_AT);
  return key;
}

function isAtRow(cursor: Cursor): boolean {
  return equalBytes(cursor.key().subarray(0, PREFIX.length), PREFIX);
}
