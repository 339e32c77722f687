import { type Disk, DiskError } from "./disk.ts";

/** Returns the free space of the fullest directory, or undefined if none reports it. */
export function leastFreeBytes(disk: Disk, directories: readonly string[]): number | undefined {
  let least = Number.POSITIVE_INFINITY;
  for (const directory of directories) {
    try {
      least = Math.min(least, disk.freeBytes(directory));
    } catch (error) {
      // Diagnostics must also work if a directory is missing or its disk is failing.
      if (!(error instanceof DiskError)) throw error;
    }
  }
  return Number.isFinite(least) ? least : undefined;
}
