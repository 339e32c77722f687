/** Recognizes directories that cannot be replaced by renaming. */
import { existsSync, lstatSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname } from "node:path";

const MOUNT_TABLE = "/proc/self/mountinfo";
const MOUNT_POINT_FIELD = 4;

export function isMountOrLink(path: string): boolean {
  const status = lstatSync(path, { throwIfNoEntry: false });
  if (status === undefined) return false;
  if (status.isSymbolicLink()) return true;
  const realPath = realpathSync(path);
  if (status.dev !== statSync(dirname(realPath)).dev) return true;
  // A bind mount may have the same device as its parent.
  return (
    existsSync(MOUNT_TABLE) &&
    parseMountPoints(readFileSync(MOUNT_TABLE, "utf8")).includes(realPath)
  );
}

/** Returns the mount points in Linux's table, which writes spaces and backslashes in octal. */
export function parseMountPoints(table: string): string[] {
  return table
    .split("\n")
    .flatMap((line) => line.split(" ")[MOUNT_POINT_FIELD] ?? [])
    .map((path) =>
      path.replace(/\\([0-7]{3})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 8))),
    );
}
