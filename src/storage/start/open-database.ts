/**
 * Opens the locked database file. A snapshot that was being received
 * when the last process ended is installed or removed first.
 */
import type { MemberPaths } from "../../base/member-paths.ts";
import { TreeFile } from "../../bbolt/index.ts";
import { Database, DatabaseDamage } from "../../database/index.ts";
import type { DiskFile } from "../../io/index.ts";
import { adoptReceivedSnapshot } from "./adopt-snapshot.ts";
import type { BootstrapOptions } from "./bootstrap-options.ts";
import { discardLostCommit } from "./lost-commit.ts";
import { refuseNewerState } from "./older-and-newer.ts";
import { type LockOptions, takeForMember } from "./take-for-member.ts";

/** Opens the database in `locked`, which comes from `takeForMember`. Closes the file if that fails. */
export function openDatabase(
  options: BootstrapOptions,
  paths: MemberPaths,
  locked: DiskFile,
  hasLog: boolean,
): Database {
  const { disk, logger, clock, walDirectory } = options;
  const { databasePath } = paths;
  const startMs = clock.monotonicMs();
  let file = locked;
  try {
    if (hasLog) discardLostCommit(options, paths, file);
    if (hasLog) refuseNewerState(disk, databasePath);
    const adopted = adoptReceivedSnapshot({ disk, logger, ...paths, walDirectory, hasLog });
    if (adopted > 0) {
      const current = takeForMember(options, { databasePath }).database!;
      file.close();
      file = current;
    }
    // The database is durable before the log is created, so this is not an interrupted first start.
    // A new database must not take its place, because the log may lack the state that it began with.
    if (hasLog && TreeFile.isBlank(file)) {
      throw new DatabaseDamage(databasePath, "the file is empty, but the member has run before");
    }
    const database = Database.open({
      file,
      pageCacheBytes: options.pageCacheBytes,
      onFailure: options.onDiskFailure,
    });
    const took = `${(clock.monotonicMs() - startMs).toFixed(3)}ms`;
    logger.info("opened backend db", { path: databasePath, took });
    return database;
  } catch (error) {
    file.close();
    throw error;
  }
}

/**
 * Waits until no other process uses the database, if there is one. A start calls this before it
 * draws conclusions from the member's files, because a running member still changes them. For the
 * same reason, a last commit that the disk has lost is discarded here already.
 */
export function waitForDatabase(options: LockOptions, paths: MemberPaths): void {
  if (!options.disk.exists(paths.databasePath)) return;
  const file = takeForMember(options, { databasePath: paths.databasePath }).database!;
  try {
    discardLostCommit(options, paths, file);
  } finally {
    file.close();
  }
}
