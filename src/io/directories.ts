/**
 * Moves and removes directory trees in which a directory may be a mount point or a symbolic link.
 * Such a directory stays where it is, because the operator has chosen its disk: a mount point
 * cannot be renamed, and renaming a link would put later files on another disk.
 */
import { parentDirectory } from "../base/directory-path.ts";
import { type Disk, DiskError } from "./disk.ts";

/** Entries that a file system or its administrator keeps at the top of a volume. */
const VOLUME_ENTRY = /^(?:\..*|lost\+found|System Volume Information|\$RECYCLE\.BIN)$/s;
/** Name of a copy until it is complete. It is hidden, so a leftover does not count as content. */
const PARTIAL_COPY = ".copy.partial";
const COPY_CHUNK_BYTES = 1 << 20;

/** Lists a directory without the entries of the volume itself. A missing directory is empty. */
export function listContents(disk: Disk, directory: string): string[] {
  if (!disk.exists(directory)) return [];
  return disk.list(directory).filter((name) => !VOLUME_ENTRY.test(name));
}

/** Returns whether the path, or a directory below it, is a mount point or a symbolic link. */
export function containsMountOrLink(disk: Disk, path: string): boolean {
  if (!disk.isDirectory(path)) return false;
  if (disk.isMountOrLink(path)) return true;
  return listContents(disk, path).some((name) => containsMountOrLink(disk, `${path}/${name}`));
}

/** Removes a file or a tree. Mount points and links to directories are only emptied. */
export function removeTree(disk: Disk, path: string): void {
  if (containsMountOrLink(disk, path)) removeContents(disk, path);
  else disk.remove(path);
}

export function removeContents(disk: Disk, directory: string): void {
  for (const name of listContents(disk, directory)) removeTree(disk, `${directory}/${name}`);
}

/**
 * Moves a file or a tree durably, also to another file system or into an existing directory. Only
 * the move of each file is atomic. Calling it again finishes a move that was interrupted.
 */
export function moveTree(disk: Disk, from: string, to: string): void {
  const isDirectory = disk.isDirectory(from);
  const mustStay = containsMountOrLink(disk, from);
  const isRenamed = !mustStay && !disk.isDirectory(to) && renameIfPossible(disk, from, to);
  if (!isRenamed && isDirectory) {
    disk.makeDirectory(to);
    const names = disk.isMountOrLink(from) ? listContents(disk, from) : disk.list(from);
    for (const name of names) moveTree(disk, `${from}/${name}`, `${to}/${name}`);
  } else if (!isRenamed) {
    copyFile(disk, from, to);
  }
  if (mustStay) return;
  disk.syncDirectory(parentDirectory(to));
  if (!isRenamed) disk.remove(from);
  disk.syncDirectory(parentDirectory(from));
}

/** Returns false if the two paths are on different mounts. */
function renameIfPossible(disk: Disk, from: string, to: string): boolean {
  try {
    disk.rename(from, to);
    return true;
  } catch (error) {
    if (error instanceof DiskError && error.code === "EXDEV") return false;
    throw error;
  }
}

function copyFile(disk: Disk, from: string, to: string): void {
  const partial = `${parentDirectory(to)}/${PARTIAL_COPY}`;
  const source = disk.open(from, { readOnly: true });
  try {
    const target = disk.open(partial, { create: true });
    try {
      target.truncate(0);
      const chunk = new Uint8Array(COPY_CHUNK_BYTES);
      for (let position = 0, count = chunk.length; count === chunk.length; position += count) {
        count = source.readAt(chunk, 0, chunk.length, position);
        target.writeAt(chunk, 0, count, position);
      }
      target.syncNow();
    } catch (error) {
      // The disk may be full, so the incomplete copy must not stay.
      if (error instanceof DiskError) disk.remove(partial);
      throw error;
    } finally {
      target.close();
    }
  } finally {
    source.close();
  }
  disk.rename(partial, to);
}
