/**
 * Keeps the epoch of the archive in which a member's files were written, in `archive.json` beside
 * them. If the archive has a newer one, another instance went on without this member.
 */
import * as z from "zod/mini";
import type { Disk } from "../../io/index.ts";
import { readJsonFile, writeJsonFile, writeJsonFileInBackground } from "../../storage/index.ts";

export const EPOCH_FILE = "archive.json";

/**
 * `takenOver` says who took the cluster over while this member ran. `needsArchive` says that these
 * files must not serve before the archive has recorded it.
 */
const STORED = z.object({
  timeline: z.string(),
  epoch: z.number(),
  timelineId: z.optional(z.string()),
  pendingToken: z.optional(z.string()),
  needsArchive: z.optional(z.boolean()),
  takenOver: z.optional(z.string()),
});

export type StoredEpoch = z.infer<typeof STORED>;

/** Returns null if the member never archived. Throws DiskError, NewerFormat. */
export function readEpoch(disk: Disk, memberDirectory: string): StoredEpoch | null {
  return readJsonFile(disk, memberDirectory, EPOCH_FILE, STORED);
}

export function writeEpoch(disk: Disk, memberDirectory: string, epoch: StoredEpoch): void {
  writeJsonFile(disk, memberDirectory, EPOCH_FILE, epoch);
}

export function writeEpochInBackground(
  disk: Disk,
  memberDirectory: string,
  epoch: StoredEpoch,
  checkActive: () => void,
): Promise<void> {
  return writeJsonFileInBackground(disk, memberDirectory, EPOCH_FILE, epoch, checkActive);
}

/** Returns whether the previous run has promised to wait for the archive. In 0.2.0, every restored member did. */
export function hasPromisedArchive(stored: StoredEpoch | null): boolean {
  return stored !== null && (stored.needsArchive ?? stored.epoch > 0);
}
