/**
 * Builds the key index of a received snapshot from the rows that the check of its pages reads anyway,
 * so that the installation does not have to read the file a second time.
 */
import type { Steps } from "../../base/budget.ts";
import { Database } from "../../database/index.ts";
import type { Disk, DiskFile } from "../../io/index.ts";
import { StoreLoader } from "../../mvcc/index.ts";

const PAGE_CACHE_BYTES = 1 << 20;

export class KeyIndexBuilder {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #hashSeed: number;
  #file: DiskFile | null = null;
  /** Exists from the first row on, when the file is known to be a database. */
  #loader: StoreLoader | null = null;
  #isClosed = false;

  constructor(disk: Disk, path: string, hashSeed: number) {
    this.#disk = disk;
    this.#path = path;
    this.#hashSeed = hashSeed;
  }

  /** Throws DatabaseDamage, DiskError, TreeDamage. */
  readonly addRow = (key: Uint8Array, value: Uint8Array): void => {
    if (this.#isClosed) return;
    this.#loader ??= this.#open();
    this.#loader.addRow(key, value);
  };

  /**
   * Completes the index after a successful check, and closes the file. Returns the loader, which the caller then
   * owns, or null if there were no rows or `close` was called. Throws DatabaseDamage, DiskError, TreeDamage.
   */
  *finish(): Steps<StoreLoader | null> {
    while (this.#loader?.step() === false) yield;
    const loader = this.#loader;
    this.#loader = null;
    this.close();
    return loader;
  }

  /** Frees an incomplete index and closes the file. The check can continue. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#loader?.discard();
    this.#loader = null;
    this.#file?.close();
  }

  #open(): StoreLoader {
    this.#file = this.#disk.open(this.#path, { readOnly: true });
    const database = Database.open({
      file: this.#file,
      readOnly: true,
      pageCacheBytes: PAGE_CACHE_BYTES,
    });
    return new StoreLoader({ database, hashSeed: this.#hashSeed });
  }
}
