/** Distinguishes directories that have the same path, for example in two containers that share /tmp. */
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { MemberError } from "./member-error.ts";

/** Creates the directory if it is missing, and returns its identity. `directory` is a real path. */
export function ensureDirectory(directory: string): string {
  createDurably(directory);
  const found = statSync(directory, { bigint: true });
  if (!found.isDirectory()) throw new MemberError("it is not a directory");
  return `${found.dev}:${found.ino}:${directory}`;
}

function createDurably(directory: string): void {
  if (existsSync(directory)) return;
  createDurably(dirname(directory));
  // With `recursive`, it is not an error if another program has just created the directory.
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const parent = openSync(dirname(directory), "r");
  try {
    fsyncSync(parent);
  } finally {
    closeSync(parent);
  }
}
