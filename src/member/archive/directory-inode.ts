/** Tells a copy of a directory from the original, which keeps its inode when it is renamed or mounted elsewhere. */
import { statfsSync, statSync } from "node:fs";

/** ext4, XFS, Btrfs, ZFS, F2FS and tmpfs. An overlay or a network file system may renumber its files at each mount. */
const KEEPS_INODES = [0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1, 0xf2f52010, 0x01021994];

/** Returns undefined if the number may change although the directory stays the same. */
export function lastingInodeOf(path: string): string | undefined {
  const found = statSync(path, { bigint: true, throwIfNoEntry: false });
  if (found === undefined || process.platform !== "linux") return undefined;
  return KEEPS_INODES.includes(statfsSync(path).type >>> 0) ? String(found.ino) : undefined;
}
