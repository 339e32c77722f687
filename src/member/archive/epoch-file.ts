/**
 * Keeps the epoch of the archive in which a member's files were written, in `archive.json` beside
 * them. If the archive has a newer one, another instance went on without this member.
 */
import * as z from "zod/mini";
import type { Disk } from "../../io/index.ts";
import { readJsonFile, writeJsonFile, writeJsonFileInBackground } from "../../storage/index.ts";

export const EPOCH_FILE = "archive.json";
const FORMER_MAX = 16;

const EPOCH = {
  timeline: z.string(),
  epoch: z.number(),
  timelineId: z.optional(z.string()),
  pendingToken: z.optional(z.string()),
};

/**
 * `takenOver` says who took the cluster over while this member ran. `needsArchive` says that these
 * files must not serve before the archive has recorded it. `former` has the last epochs of the
 * timelines that a directory of `open` has left, the latest first. `inode` tells that directory from its copies.
 */
const STORED = z.object({
  ...EPOCH,
  former: z.optional(z.array(z.object(EPOCH))),
  inode: z.optional(z.string()),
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

/** Returns `next` with the epochs through which the directory can return to its earlier archives. */
export function withFormer(next: StoredEpoch, stored: StoredEpoch | null): StoredEpoch {
  // A copy must not return to the archive of its original.
  if (stored === null || (stored.inode ?? next.inode) !== next.inode) return next;
  const { timeline, epoch, timelineId, pendingToken, former = [] } = stored;
  const all = [{ timeline, epoch, timelineId, pendingToken }, ...former];
  // Without its ID, a timeline cannot be told from another store's.
  const others = all.filter((each) => each.timelineId && each.timelineId !== next.timelineId);
  return { ...next, former: others.slice(0, FORMER_MAX) };
}

/** Returns whether the previous run has promised to wait for the archive. In 0.2.0, every restored member did. */
export function hasPromisedArchive(stored: StoredEpoch | null): boolean {
  return stored !== null && (stored.needsArchive ?? stored.epoch > 0);
}
