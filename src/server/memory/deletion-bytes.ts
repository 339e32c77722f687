import { type Store, VERSION_DEADLINE_BYTES } from "../../mvcc/index.ts";

/** Size of the history block that a key with one revision gets when it is deleted. */
const HISTORY_BYTES_PER_KEY = 24;

/**
 * Estimates the memory that deleting all keys would take until the next compaction. If the database
 * is in memory, each deletion also adds a row, which is about as large as the key's part of the index,
 * and another one if the key has a deadline.
 */
export function deletionBytes(store: Store, expiringKeys: number, isInMemory: boolean): number {
  const keys = store.keyCount();
  const rowBytes = isInMemory && keys > 0 ? store.indexBytes() / store.indexSize().entries : 0;
  const deadlineBytes = isInMemory ? expiringKeys * VERSION_DEADLINE_BYTES : 0;
  return keys * (HISTORY_BYTES_PER_KEY + rowBytes) + deadlineBytes;
}
