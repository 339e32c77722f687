/**
 * Remembers where the file system of a directory archive is mounted. A member that restarts before the mount then
 * sees an outage of the store, instead of an empty archive that it would fill on the local disk.
 */
import * as z from "zod/mini";
import { directoryOfUrl, mountPointOf } from "../../io/bun/index.ts";
import type { Disk } from "../../io/index.ts";
import { readJsonFile, writeJsonFile } from "../data/json-file.ts";

const FILE = "archive-mount.json";
const FORM = z.object({ archive: z.string(), mountPoint: z.string() });

export interface ArchiveMount {
  /** Mount point at an earlier start with the same address; undefined if there was none. */
  readonly expected: string | undefined;
  /** Records the mount point, unless one is expected. The member's directory must exist. */
  remember(): void;
}

export async function readArchiveMount(
  disk: Disk,
  memberDirectory: string,
  archive: string,
): Promise<ArchiveMount> {
  const directory = directoryOfUrl(archive);
  if (directory === null) return { expected: undefined, remember: () => {} };
  const stored = readJsonFile(disk, memberDirectory, FILE, FORM);
  const expected = stored?.archive === archive ? stored.mountPoint : undefined;
  const mountPoint = await mountPointOf(directory);
  // A mount point further out means that the file system is missing, and one further in that it was added.
  const isNew = expected === undefined || mountPoint.length > expected.length;
  return {
    expected: isNew ? undefined : expected,
    remember() {
      if (isNew) writeJsonFile(disk, memberDirectory, FILE, { archive, mountPoint });
    },
  };
}
