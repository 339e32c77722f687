// Keeps the logs of a failed test's members. A test removes its directories before its outcome is known, so each log gets a
// second link in the runner's directory, from which the runner copies those of the files that failed.

import { cpSync, existsSync, linkSync, mkdirSync, statSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { repositoryDirectory } from "../reference.ts";

/** Preserves a log until the end of the run. Does nothing outside the runner. */
export function holdLog(path: string): void {
  if (!process.env.CAIRN_TEST_LOGS) return;
  const folder = join(process.env.CAIRN_TEST_LOGS, relative(repositoryDirectory, Bun.main));
  mkdirSync(folder, { recursive: true });
  const name = [basename(dirname(path)), statSync(path).ino, basename(path)].join("-");
  try {
    linkSync(path, join(folder, name));
  } catch (error) {
    // A restarted member appends to the same log, and a log on another file system cannot be linked.
    if (error.code !== "EEXIST" && error.code !== "EXDEV") throw error;
  }
}

/** Copies the held logs of these test files, and returns the folders that have them. */
export function keepLogs(held: string, files: readonly string[], target: string): string[] {
  return [...new Set(files)]
    .filter((file) => existsSync(join(held, file)))
    .map((file) => {
      cpSync(join(held, file), join(target, file), { recursive: true });
      return join(target, file);
    });
}
