/** Running totals of the sizes of the records that an index refers to. */

/** Size of a row in the database without its key and value: page element, revision and the record's other fields. */
export const ROW_OVERHEAD_BYTES = 50;

export class RecordSizes {
  /** Total length of the current keys. */
  keyBytes = 0;
  /** Total length of the current values. */
  valueBytes = 0;
  /** Size of all rows that have become history since the index was loaded. A compaction does not lower it. */
  supersededBytes = 0;

  /** Adds a key's current record. */
  add(keyBytes: number, valueBytes: number): void {
    this.keyBytes += keyBytes;
    this.valueBytes += valueBytes;
  }

  /** Moves a key's current record to the history. */
  supersede(keyBytes: number, valueBytes: number): void {
    this.add(-keyBytes, -valueBytes);
    this.supersededBytes += ROW_OVERHEAD_BYTES + keyBytes + valueBytes;
  }

  addTombstone(keyBytes: number): void {
    this.supersededBytes += ROW_OVERHEAD_BYTES + keyBytes;
  }
}
