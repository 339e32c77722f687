/** Distinguishes directories that have the same path: in two containers that share /tmp, or one after the other. */
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
} from "node:fs";
import { dirname } from "node:path";
import { STORE_MISSING } from "../../base/embedding-messages.ts";
import { memberPaths } from "../../base/member-paths.ts";
import { continuesRun, parseRuns, RUNS_FILE, type StoreRun } from "../../base/member-runs.ts";
import { MemberError } from "./member-error.ts";

/** `directory` is a real path. */
export function identityOf(directory: string): string {
  const found = statSync(directory, { bigint: true });
  if (!found.isDirectory()) throw new MemberError("it is not a directory");
  return `${found.dev}:${found.ino}:${directory}`;
}

/**
 * Returns a function that tells whether the directory still has the store that it has now, up to a revision that the
 * program has seen. That stays true while members use the store, and if it is moved back or its metadata changes.
 */
export function rememberStore(directory: string): (seenRevision: number) => boolean {
  // No member replaces this file.
  const lockPath = `${memberPaths(directory, "").walDirectory}/lock`;
  const inodeOf = (): bigint | undefined =>
    statSync(lockPath, { bigint: true, throwIfNoEntry: false })?.ino;
  const inode = inodeOf();
  const run = readRuns(directory).at(-1);
  return (seenRevision) =>
    inodeOf() === inode &&
    (run === undefined || continuesRun(readRuns(directory), run, seenRevision));
}

function readRuns(directory: string): StoreRun[] {
  try {
    return parseRuns(readFileSync(`${directory}/${RUNS_FILE}`, "latin1"));
  } catch {
    return [];
  }
}

/** Also returns false while the store is being removed, because a new member would create its files again. */
export function hasStore(directory: string): boolean {
  const { databasePath, walDirectory } = memberPaths(directory, "");
  const logFiles = existsSync(walDirectory) ? readdirSync(walDirectory) : [];
  // A restored snapshot has no lock before its first start.
  return existsSync(databasePath) && logFiles.some((name) => /^(?:lock$|restored\.)/.test(name));
}

export function checkStoreExists(directory: string): void {
  if (hasStore(directory)) return;
  try {
    statSync(memberPaths(directory, "").databasePath);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== "ENOENT" && code !== "ENOTDIR") throw new MemberError(message);
  }
  throw new MemberError(
    `${directory} ${STORE_MISSING}. Put it back, or call open() again to create an empty store`,
  );
}

export function createDurably(directory: string): void {
  if (existsSync(directory)) return;
  createDurably(dirname(directory));
  try {
    // With `recursive`, Node would report a read-only file system as a missing directory.
    mkdirSync(directory, { mode: 0o700 });
  } catch (error) {
    // Another program may have just created it.
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  }
  const parent = openSync(dirname(directory), "r");
  try {
    fsyncSync(parent);
  } finally {
    closeSync(parent);
  }
}
