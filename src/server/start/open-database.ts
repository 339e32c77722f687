/**
 * Opens the database file and locks it against other processes. A snapshot that was being received
 * when the last process ended is installed or removed first.
 */
import { isOpened } from "../../base/embedding.ts";
import type { MemberPaths } from "../../base/member-paths.ts";
import { TreeFile } from "../../bbolt/index.ts";
import { Database, DatabaseDamage } from "../../database/index.ts";
import { DiskError, type DiskFile } from "../../io/index.ts";
import { adoptReceivedSnapshot } from "./adopt-snapshot.ts";
import type { BootstrapOptions } from "./bootstrap-options.ts";
import { discardLostCommit } from "./lost-commit.ts";
import { refuseNewerState } from "./older-and-newer.ts";
import { StartProblem } from "./start-problem.ts";

const LOCK_WARNING_EVERY = 10_000;
const LOCK_RETRY_MS = 100;
/** Time for which `open` waits for the lock. The member of a program that has just ended stops within it. */
const OPEN_WAIT_MS = 3000;

type LockOptions = Pick<
  BootstrapOptions,
  "disk" | "logger" | "clock" | "embedding" | "lockObserver"
>;

/** Opens the database in `locked`, which comes from `openLocked`. Closes the file if that fails. */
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
      const current = openLocked(options, databasePath);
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
 * Opens and locks the file that currently has the name. The process that held the lock may have
 * replaced the file by a received one.
 */
export function openLocked(options: LockOptions, path: string): DiskFile {
  for (;;) {
    const file = options.disk.open(path, { create: true });
    try {
      lock(options, file, path);
      options.lockObserver?.onLocked();
    } catch (error) {
      file.close();
      if (!(error instanceof DiskError)) throw error;
      throw new StartProblem(
        `cannot lock the data directory: ${error.message}. Without a lock, a second member could ` +
          "overwrite the data. Use a file system that supports locks, or --in-memory",
      );
    }
    if (file.isCurrent()) return file;
    file.close();
  }
}

/**
 * Waits until no other process uses the database, if there is one. A start calls this before it
 * draws conclusions from the member's files, because a running member still changes them. For the
 * same reason, a last commit that the disk has lost is discarded here already.
 */
export function waitForDatabase(options: LockOptions, paths: MemberPaths): void {
  if (!options.disk.exists(paths.databasePath)) return;
  const file = openLocked(options, paths.databasePath);
  try {
    discardLostCommit(options, paths, file);
  } finally {
    file.close();
  }
}

function lock(options: LockOptions, file: DiskFile, path: string): void {
  const { logger, clock, embedding, lockObserver } = options;
  let warnedMs = clock.monotonicMs();
  for (let attempts = 0; !file.tryLock(); attempts++) {
    lockObserver?.onWaiting();
    if (isOpened(embedding) && attempts * LOCK_RETRY_MS >= OPEN_WAIT_MS) {
      throw new StartProblem(
        `another process has locked ${path}. Programs can share a directory only if they all use ` +
          "open() with the same real path, run as the same user and see the same /tmp, and not on " +
          "Windows. A container or a systemd service with PrivateTmp or DynamicUser has its own " +
          "/tmp: run both programs inside of it, or set PrivateTmp=no",
      );
    }
    if (attempts === 0 && !isOpened(embedding)) {
      logger.info("waiting for another process to release the db file", { path });
    }
    // Warns while it waits for the other process, as etcd does.
    if (clock.monotonicMs() - warnedMs >= LOCK_WARNING_EVERY) {
      warnedMs = clock.monotonicMs();
      logger.warn("db file is flocked by another process, or taking too long", { path });
    }
    sleepBlocking(LOCK_RETRY_MS);
  }
}

/** Blocks the thread, because nothing else may run at a start before the database is locked. */
export function sleepBlocking(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
