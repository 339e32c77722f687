/** Decides for how long a starting member waits for its data directory, and what it reports. */

import { ENDPOINT_FILE, otherOwnerMessage, TOOL_SUFFIX } from "../../base/member-paths.ts";
import { DiskError } from "../../io/index.ts";
import { readTextFile } from "../layout/json-file.ts";
import {
  type Conflict,
  type TakenDirectory,
  type TakeOptions,
  takeDataDirectory,
} from "../locks/take-data-directory.ts";
import type { BootstrapOptions } from "./bootstrap-options.ts";
import { StartProblem } from "./start-problem.ts";

const WARNING_INTERVAL_MS = 10_000;
/** Time for which `open` waits for the lock. The member of a program that has just ended stops within it. */
const OPEN_WAIT_MS = 3000;
/**
 * A killed process may release its database a moment before its log. Any other holder of the log has another data
 * directory, so this member must not continue the log after the holder has ended either.
 */
const LOG_WAIT_MS = 500;

export type LockOptions = Pick<
  BootstrapOptions,
  "disk" | "clock" | "logger" | "dataDirectory" | "limitsLockWait" | "lockObserver"
>;

/** Creates and locks the requested files. Throws StartProblem, DiskError. */
export function takeForMember(
  options: LockOptions,
  { databasePath, walDirectory }: Pick<TakeOptions, "databasePath" | "walDirectory">,
): TakenDirectory {
  const { disk, clock, logger, dataDirectory, lockObserver: owner } = options;
  let warnedMs = clock.monotonicMs();
  let excusedMs = 0;
  const onConflict = (conflict: Conflict, waitedMs: number): void => {
    if (conflict === "owner") throw new StartProblem(otherOwnerMessage(dataDirectory));
    if (conflict === "database") {
      if (isHeldForTool(options)) excusedMs = waitedMs;
      onDatabaseLocked(options, databasePath!, waitedMs - excusedMs);
      if (clock.monotonicMs() - warnedMs < WARNING_INTERVAL_MS) return;
      warnedMs = clock.monotonicMs();
      logger.warn("db file is flocked by another process, or taking too long", {
        path: databasePath,
      });
    } else if (waitedMs >= LOG_WAIT_MS) {
      throw new StartProblem(
        `the write-ahead log in ${walDirectory} is in use by another process. Each member needs its ` +
          "own log: if this data directory is a copy, copy the log as well and pass it in --wal-dir",
      );
    }
  };
  try {
    return takeDataDirectory({
      disk,
      databasePath,
      walDirectory,
      access: "create",
      owner,
      onConflict,
    });
  } catch (error) {
    if (!(error instanceof DiskError && error.operation === "lock")) throw error;
    if (error.message.includes("JIT")) {
      throw new StartProblem(
        `cairn requires executable memory, which this process may not have: ${error.message}. ` +
          "Check MemoryDenyWriteExecute in its systemd unit, SELinux, and limits on virtual memory",
      );
    }
    const subject = error.path === databasePath ? "data directory" : "write-ahead log";
    throw new StartProblem(
      `cannot lock the ${subject}: ${error.message}. Without a lock, a second member could ` +
        "overwrite the data. Use a file system that supports locks, or --in-memory",
    );
  }
}

/** A program that has another /tmp cannot share the member of a backup, so it waits for its end. */
function isHeldForTool({ disk, dataDirectory, limitsLockWait }: LockOptions): boolean {
  if (!limitsLockWait) return false;
  try {
    return readTextFile(disk, `${dataDirectory}/${ENDPOINT_FILE}`).trim().endsWith(TOOL_SUFFIX);
  } catch {
    return false;
  }
}

function onDatabaseLocked(
  { logger, limitsLockWait, lockObserver }: LockOptions,
  path: string,
  waitedMs: number,
): void {
  lockObserver?.onWaiting();
  if (limitsLockWait) {
    if (waitedMs < OPEN_WAIT_MS) return;
    throw new StartProblem(
      `another process has locked ${path}. Programs can share a directory only if they all use ` +
        "open() with the same real path, run as the same user and see the same /tmp, and not on " +
        "Windows. A container or a systemd service with PrivateTmp or DynamicUser has its own " +
        "/tmp: mount the same /tmp in both containers, or set PrivateTmp=no",
    );
  }
  if (waitedMs === 0) logger.info("waiting for another process to release the db file", { path });
}
