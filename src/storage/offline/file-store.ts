/** Opens the keys of a database file or snapshot as a read-only store. */
import { Database } from "../../database/index.ts";
import type { DiskFile } from "../../io/index.ts";
import { Store } from "../../mvcc/index.ts";

const PAGE_CACHE_BYTES = 64 << 20;

export function openFileDatabase(file: DiskFile): Database {
  return Database.open({ file, readOnly: true, pageCacheBytes: PAGE_CACHE_BYTES });
}

export function openFileStore(file: DiskFile, database = openFileDatabase(file)): Store {
  return Store.open({ database, onChanges() {} });
}
