/**
 * Reads and checks a database file that the member does not use yet: one from another member, or
 * the one found at a start. Damage is returned and not thrown.
 */
import type { Steps } from "../base/budget.ts";
import { type ReadTransaction, TreeCheck, TreeDamage, TreeFile } from "../bbolt/index.ts";
import { type Disk, DiskError, type DiskFile } from "../io/index.ts";
import {
  BUCKET_NAMES,
  type BucketName,
  bucketNameBytes,
  META_CONSISTENT_INDEX,
  META_TERM,
} from "./buckets.ts";
import { numberOf } from "./revision-key.ts";

const PAGE_CACHE_BYTES = 1 << 20;

/** Checks a whole file in steps. Returns its first corruption, or null. Throws DiskError. */
export function* findCorruption(disk: Disk, path: string): Steps<string | null> {
  const image = DatabaseImage.open(disk, path);
  if (typeof image === "string") return image;
  try {
    while (!image.checkStep() && image.problems.length === 0) yield;
    return image.problems.length === 0 ? null : `${path}: ${image.problems[0]}`;
  } finally {
    image.close();
  }
}

export class DatabaseImage {
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  readonly label: Uint8Array | null;
  readonly #tree: TreeFile;
  readonly #read: ReadTransaction;
  readonly #check: TreeCheck;

  /** Opens the file at a path. Returns a text if it is no database or cannot be read. */
  static open(disk: Disk, path: string): DatabaseImage | string {
    let file: DiskFile | null = null;
    try {
      file = disk.open(path, { readOnly: true });
      return new DatabaseImage(file);
    } catch (error) {
      if (!(error instanceof TreeDamage || error instanceof DiskError)) throw error;
      file?.close();
      return error.message;
    }
  }

  private constructor(file: DiskFile) {
    this.#tree = TreeFile.open(file, { readOnly: true, pageCacheBytes: PAGE_CACHE_BYTES });
    this.label = this.#tree.label();
    this.#read = this.#tree.beginRead();
    this.#check = new TreeCheck(this.#read);
    const root = this.#read.root();
    for (const name of BUCKET_NAMES) {
      if (root.bucket(bucketNameBytes(name)) === undefined) {
        throw new TreeDamage(file.path, this.#read.meta.rootPageId, `there is no bucket ${name}`);
      }
    }
    this.appliedIndex = this.#number(META_CONSISTENT_INDEX);
    this.appliedTerm = this.#number(META_TERM);
  }

  /** Returns a row of the bucket `meta`, which can be too large for `forEach`. Throws TreeDamage. */
  meta(key: Uint8Array): Uint8Array | undefined {
    return this.#read.root().bucket(bucketNameBytes("meta"))!.get(key);
  }

  /** Visits a small bucket in key order. Throws TreeDamage. */
  forEach(bucket: BucketName, visit: (key: Uint8Array, value: Uint8Array) => void): void {
    const cursor = this.#read.root().bucket(bucketNameBytes(bucket))!.cursor();
    for (let more = cursor.first(); more; more = cursor.next()) visit(cursor.key(), cursor.value());
  }

  /**
   * Makes the check pass every row of the bucket `key` to `visit`, in order, or none if the bucket is
   * inline. The check stops passing rows when it finds a problem. Must be called before `checkStep`.
   */
  observeRows(visit: (key: Uint8Array, value: Uint8Array) => void): void {
    this.#check.observe({ name: bucketNameBytes("key"), visit });
  }

  /** Checks pages until the budget is spent. Returns true when all are checked. */
  checkStep(): boolean {
    return this.#check.step();
  }

  /** The first corruption that the check has found so far, if any. */
  get problems(): readonly string[] {
    const { damage } = this.#check;
    return damage === null ? [] : [`page ${damage.pageId}: ${damage.reason}`];
  }

  /** Returns the size of the pages that the check has found to be in use. */
  inUseBytes(): number {
    return this.#check.usedPages * this.#tree.pageBytes;
  }

  close(): void {
    this.#read.close();
    this.#tree.close();
  }

  #number(key: Uint8Array): number {
    return numberOf(this.meta(key));
  }
}
