/**
 * Holds one committed state of the database, as a stream of bytes or row by row, until it is
 * closed.
 */
import type { BucketReader, ReadTransaction, SnapshotReader } from "../bbolt/index.ts";
import { DiskError } from "../io/index.ts";
import { type BucketName, bucketNameBytes, META_CONSISTENT_INDEX, META_TERM } from "./buckets.ts";
import { DatabaseDamage } from "./database-damage.ts";
import { numberOf } from "./revision-key.ts";
import { RevisionRows } from "./revision-rows.ts";

export class DatabaseSnapshot {
  /** Number of reads of the stream, which shows whether a transfer makes progress. */
  reads = 0;
  /** Who reads it: a follower, a client's transfer, the archive, or a scan by the member itself. */
  holder: "peer" | "transfer" | "archive" | "scan" = "transfer";
  /** Called after `revoke`. */
  onRevoked: (reason: string | undefined) => void = () => {};
  /** Set by `revoke`. */
  #revocation: DiskError | null = null;
  readonly #read: ReadTransaction;
  readonly #stream: SnapshotReader;
  readonly #path: string;
  readonly #closed: () => void;

  constructor(read: ReadTransaction, stream: SnapshotReader, path: string, closed: () => void) {
    this.#read = read;
    this.#stream = stream;
    this.#path = path;
    this.#closed = closed;
  }

  /** Last log entry whose effects are in this state. */
  get appliedIndex(): number {
    return this.#number(META_CONSISTENT_INDEX);
  }

  get appliedTerm(): number {
    return this.#number(META_TERM);
  }

  /** Length of the stream, which is a whole bbolt file. */
  get totalBytes(): number {
    return this.#stream.totalBytes;
  }

  get remainingBytes(): number {
    return this.#stream.remainingBytes;
  }

  /**
   * Fills target[offset, offset + length) with the next bytes. Returns their number, 0 at the end.
   */
  read(target: Uint8Array, offset = 0, length: number = target.length - offset): number {
    this.#beginRead();
    return this.#stream.read(target, offset, length);
  }

  /** Reads from any position, and does not move the stream. */
  readAt(position: number, target: Uint8Array): number {
    this.#beginRead();
    return this.#stream.readAt(position, target);
  }

  #beginRead(): void {
    if (this.#revocation !== null) throw this.#revocation;
    this.reads++;
  }

  /** Returns the value of a key in this state. */
  get(bucket: BucketName, key: Uint8Array): Uint8Array | undefined {
    return this.#bucket(bucket).get(key);
  }

  /** Visits a small bucket of this state in key order. */
  forEach(bucket: BucketName, visit: (key: Uint8Array, value: Uint8Array) => void): void {
    const cursor = this.#bucket(bucket).cursor();
    for (let more = cursor.first(); more; more = cursor.next()) visit(cursor.key(), cursor.value());
  }

  /** Walks the `key` bucket of this state from (main, sub) on. A value is valid until the next row. */
  rows(main: number, sub: number): RevisionRows {
    return new RevisionRows(this.#bucket("key").scan(), this.#path, main, sub);
  }

  #number(key: Uint8Array): number {
    const value = this.get("meta", key);
    return numberOf(value);
  }

  #bucket(name: BucketName): BucketReader {
    const bucket = this.#read.root().bucket(bucketNameBytes(name));
    if (bucket === undefined) throw new DatabaseDamage(this.#path, `it has no bucket ${name}`);
    return bucket;
  }

  get transaction(): ReadTransaction {
    return this.#read;
  }

  /** Releases the state before its holder does, by default because it has stalled. Further reads throw DiskError. */
  revoke(reason?: string): void {
    this.close();
    const outcome = reason === undefined ? "stalled and was ended" : `was ended, because ${reason}`;
    this.#revocation = new DiskError("read", this.#path, "ETIMEDOUT", `the transfer ${outcome}`);
    this.onRevoked(reason);
  }

  close(): void {
    if (this.#revocation !== null) return;
    this.#read.close();
    this.#closed();
  }
}
