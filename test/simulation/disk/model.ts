/**
 * Knows what the clients have written, and judges what members serve and copy. All writes are puts with unique
 * values, so each revision belongs to exactly one write.
 */
import type { KeyValue } from "../../../src/api/index.ts";
import { equalBytes, latin1Bytes, latin1Text } from "../../../src/base/bytes.ts";

export interface Write {
  readonly key: string;
  readonly value: Uint8Array;
  /** 0 until a client has seen the write. */
  revision: number;
  /** A state that has applied this entry contains the write. Infinite unless it was acknowledged. */
  index: number;
}

const NUMBER_DIGITS = 6;

export class Model {
  /** Highest revision that a client has seen. */
  revision = 0;
  /** Highest revision for which a client or a member has requested a compaction. */
  compactRevision = 0;
  readonly #writes: Write[] = [];
  readonly #byRevision = new Map<number, Write>();

  newWrite(key: string, valueBytes: number): Write {
    const number = String(this.#writes.length).padStart(NUMBER_DIGITS, "0");
    const value = new Uint8Array(NUMBER_DIGITS + valueBytes).fill(this.#writes.length % 251);
    value.set(latin1Bytes(number));
    const write = { key, value, revision: 0, index: Number.POSITIVE_INFINITY };
    this.#writes.push(write);
    return write;
  }

  /** Like the methods below, returns what is wrong, or null. */
  noteRevision(write: Write, revision: number): string | null {
    write.revision ||= revision;
    if (write.revision !== revision)
      return `the write at ${write.revision} has revision ${revision}`;
    if ((this.#byRevision.get(revision) ?? write) !== write)
      return `two writes have revision ${revision}`;
    this.#byRevision.set(revision, write);
    this.revision = Math.max(this.revision, revision);
    return null;
  }

  checkRecords(records: readonly KeyValue[]): string | null {
    for (const { key, value, mod_revision } of records) {
      const write = this.#writes[Number(latin1Text(value.subarray(0, NUMBER_DIGITS)))];
      const error =
        write?.key === latin1Text(key) && equalBytes(write.value, value)
          ? this.noteRevision(write, Number(mod_revision))
          : `nobody has written the value of ${latin1Text(key)} at revision ${mod_revision}`;
      if (error !== null) return error;
    }
    return null;
  }

  /** Checks the response to a range over all keys at a revision. */
  checkRange(records: readonly KeyValue[], revision: number): string | null {
    if (records.some(({ mod_revision }) => Number(mod_revision) > revision)) {
      return `a value is newer than revision ${revision}`;
    }
    return this.checkRecords(records) ?? this.#findMissing(records, revision, 0, revision);
  }

  /** Checks all rows of a database that has applied an entry. */
  checkHistory(records: readonly KeyValue[], index: number): string | null {
    const revision = Number(records.at(-1)?.mod_revision ?? 0);
    return (
      this.checkRecords(records) ??
      this.#findMissing(records, revision, index, this.compactRevision)
    );
  }

  /** A write may be missing only if another one has replaced it by `compactRevision`. */
  #findMissing(
    records: readonly KeyValue[],
    revision: number,
    index: number,
    compactRevision: number,
  ): string | null {
    const present = new Set<number>();
    const replacedBefore = new Map<string, number>();
    for (const { key, mod_revision } of records) {
      const own = Number(mod_revision);
      present.add(own);
      if (own <= compactRevision) replacedBefore.set(latin1Text(key), own);
    }
    for (const write of this.#byRevision.values()) {
      if (write.revision > revision && write.index > index) continue;
      if (present.has(write.revision) || write.revision < (replacedBefore.get(write.key) ?? 0))
        continue;
      return `the write of ${write.key} at revision ${write.revision} is missing`;
    }
    return null;
  }
}
