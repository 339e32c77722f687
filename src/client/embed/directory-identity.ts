/** Distinguishes directories that have the same path: in two containers that share /tmp, or one after the other. */
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { memberPaths, OWNER_FILE } from "../../base/member-paths.ts";
import { MemberError } from "./member-error.ts";

/** Creates the directory if it is missing, and returns its identity. `directory` is a real path. */
export function ensureDirectory(directory: string): string {
  createDurably(directory);
  const found = statSync(directory, { bigint: true });
  if (!found.isDirectory()) throw new MemberError("it is not a directory");
  return `${found.dev}:${found.ino}:${directory}`;
}

/**
 * Returns a text that stays the same while members use a store and while it is moved, but changes when a copy takes its
 * place. No member replaces these two files or writes to the first one, whereas a copy does one or the other.
 */
export function storeIdOf(directory: string): string {
  const [lock, owner] = [
    `${memberPaths(directory, "").walDirectory}/lock`,
    `${directory}/${OWNER_FILE}`,
  ].map((path) => statSync(path, { bigint: true, throwIfNoEntry: false }));
  return `${lock?.ino}:${lock?.ctimeNs}:${owner?.ino}`;
}

export function checkStoreExists(directory: string): void {
  if (existsSync(memberPaths(directory, "").memberDirectory)) return;
  throw new MemberError(
    `${directory} was removed or moved while it was open. ` +
      "Put it back, or call open() again to create an empty store",
  );
}

function createDurably(directory: string): void {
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
