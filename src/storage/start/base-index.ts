/** Decides from which entry on the log of a starting member can bring a follower up to date. */
import { type Database, latestRevision, readLastRestore } from "../../database/index.ts";

/**
 * Returns the last entry that a follower can only receive as part of a snapshot, or 0.
 *
 * A log that begins at entry 1 reproduces the state only if the database was empty at that point. It was not
 * after an offline restore (etcd#6361), and the files do not always say so, because etcd or an earlier release
 * may have written them. Entry 1 is therefore sent only by a member that has itself started without any state.
 */
export function findBaseIndex(database: Database): number {
  const appliedIndex = database.appliedIndex();
  if (appliedIndex === 0 && latestRevision(database) === 0) return 0;
  // The entry of a live restore is useless without its image. An offline restore keeps the record of that entry,
  // but begins a new log.
  const restore = readLastRestore(database);
  return restore !== null && restore.index <= appliedIndex ? restore.index : 1;
}
