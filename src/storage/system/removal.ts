/** Tells a file that was removed from one that cannot be examined, as after a `chmod` or an error of the disk. */
import { statSync } from "node:fs";

export function isRemoval(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "ENOENT" || code === "ENOTDIR";
}

/** Unlike `!existsSync(path)`, this is false if the path cannot be examined. */
export function isRemoved(path: string): boolean {
  try {
    statSync(path);
    return false;
  } catch (error) {
    return isRemoval(error);
  }
}
