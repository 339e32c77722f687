/** Interfaces for callers: a bucket to read, a bucket to change, and a cursor over either. */
export interface BucketReader {
  /**
   * Returns the value of a key, or undefined if there is none or the key names a bucket. The value
   * is a view of memory that never changes.
   */
  get(key: Uint8Array): Uint8Array | undefined;
  /**
   * Like `get`, but does not cache the leaf. Unless the value is longer than LONG_RUN_BYTES, it is only
   * valid until the next call of `peek`.
   */
  peek(key: Uint8Array): Uint8Array | undefined;
  bucket(name: Uint8Array): BucketReader | undefined;
  cursor(): Cursor;
  /** Returns a cursor for long walks, whose keys and values are only valid until it moves. */
  scan(): Cursor;
  sequence(): number;
}

/** Entries of one leaf during a sweep. They are valid only until the sweep continues. */
export interface SweptLeaf {
  readonly bytes: Uint8Array;
  /** Offset of an entry's key in the bytes. */
  keyAt(index: number): number;
  keyBytes(index: number): number;
  valueAt(index: number): number;
  valueBytes(index: number): number;
}

/** Decides about an entry; "stop" ends the sweep before it. Must not change the tree. */
export type SweepJudge = (leaf: SweptLeaf, index: number) => "keep" | "remove" | "stop";

export interface BucketWriter extends BucketReader {
  /** Fill of pages when a node is split: 0.5 by default; 0.9 suits ascending keys. */
  fillPercent: number;
  /** Copies the key and the value, which is value[start, end) if these are given. */
  put(key: Uint8Array, value: Uint8Array, start?: number, end?: number): void;
  /** Returns false if there was no such key. */
  delete(key: Uint8Array): boolean;
  /**
   * Shows the entries from a key on to `judge`, and removes those that it names, but no buckets.
   * Continues leaf by leaf until the budget is spent or it has seen `entriesMax`; a long value
   * counts once for each page. Returns the key to continue from, or null at the end. Allocates
   * nothing for an entry.
   */
  sweep(from: Uint8Array, entriesMax: number, judge: SweepJudge): Uint8Array | null;
  bucket(name: Uint8Array): BucketWriter | undefined;
  /** Creates a bucket, whose name must be free. */
  createBucket(name: Uint8Array): BucketWriter;
  createBucketIfMissing(name: Uint8Array): BucketWriter;
  setSequence(sequence: number): void;
}

/**
 * Moves over a bucket's entries in key order. The moving calls return whether there is an entry.
 * The bucket may be changed in between, because the cursor finds its place again by key.
 */
export interface Cursor {
  first(): boolean;
  last(): boolean;
  /** Moves to the first entry with this key or a later one. */
  seek(key: Uint8Array): boolean;
  next(): boolean;
  previous(): boolean;
  key(): Uint8Array;
  value(): Uint8Array;
  /** Returns whether the entry is a bucket, whose value is then raw. */
  isBucket(): boolean;
}
