/**
 * Moves all files of a member in one step, as far as a start can tell. Usually that is one rename.
 * If the files lie on a mount point or behind a symbolic link, they move one by one, and the name of
 * a directory tells the next start that it must finish the move.
 */
import { memberPaths } from "../../base/member-paths.ts";
import { containsMountOrLink, type Disk, moveTree } from "../../io/index.ts";

/** Suffix of a directory that is still receiving the member's files. */
const OUTGOING = ".outgoing";
/** Complete files of a member, some of which may already be in place. */
const INCOMING = "member.incoming";

/** Moves the member's files to `name` in the data directory, in place of any that are there. */
export function moveMemberAside(disk: Disk, dataDirectory: string, name: string): void {
  const { memberDirectory } = memberPaths(dataDirectory, "");
  const aside = `${dataDirectory}/${name}`;
  if (disk.exists(aside)) disk.remove(aside);
  if (containsMountOrLink(disk, memberDirectory)) {
    disk.makeDirectory(aside + OUTGOING);
    finishMemberMove(disk, dataDirectory);
  } else {
    disk.rename(memberDirectory, aside);
    disk.syncDirectory(dataDirectory);
  }
}

/** Makes the files in `source` those of the member, whose earlier files must have been moved aside. */
export function moveMemberIn(disk: Disk, dataDirectory: string, source: string): void {
  const { memberDirectory } = memberPaths(dataDirectory, "");
  const isKept = disk.exists(memberDirectory);
  disk.rename(source, isKept ? `${dataDirectory}/${INCOMING}` : memberDirectory);
  disk.syncDirectory(dataDirectory);
  if (isKept) finishMemberMove(disk, dataDirectory);
}

/** Finishes the move that has begun, if there is one. A start calls this before it reads any file. */
export function finishMemberMove(disk: Disk, dataDirectory: string): void {
  const { memberDirectory } = memberPaths(dataDirectory, "");
  for (const name of disk.list(dataDirectory)) {
    const path = `${dataDirectory}/${name}`;
    if (name === INCOMING) moveTree(disk, path, memberDirectory);
    if (!name.startsWith("member.") || !name.endsWith(OUTGOING)) continue;
    moveTree(disk, memberDirectory, path);
    disk.rename(path, path.slice(0, -OUTGOING.length));
    disk.syncDirectory(dataDirectory);
  }
}
