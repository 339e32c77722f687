import { TreeCheck, TreeCompact, TreeFile } from "../../bbolt/index.ts";
import { attempt, type Disk, type DiskFile } from "../../io/index.ts";
import { switchDatabase } from "../install/switch-database.ts";

const PAGE_CACHE_BYTES = 64 << 20;
const ENTRIES_PER_STEP = 100_000;

/**
 * Rewrites the locked database without its free pages, and returns its new size. The new file replaces the old one
 * only when it is complete and durable, so a crash leaves one of the two intact.
 */
export function defragmentDatabase(disk: Disk, file: DiskFile, path: string): number {
  const sizeBytes = rewrite(disk, file, `${path}.tmp`);
  switchDatabase(disk, `${path}.tmp`, path, { keepsIndex: true });
  return sizeBytes;
}

/** Writes the compacted file and returns its size. */
function rewrite(disk: Disk, from: DiskFile, path: string): number {
  if (disk.exists(path)) disk.remove(path);
  const options = { pageCacheBytes: PAGE_CACHE_BYTES };
  const source = TreeFile.open(from, { ...options, readOnly: true });
  const file = disk.open(path, { create: true, exclusive: true });
  const read = source.beginRead();
  try {
    const check = new TreeCheck(read);
    check.run();
    if (check.damage !== null) throw check.damage;
    const target = TreeFile.open(file, { ...options, pageBytes: source.pageBytes });
    const compact = new TreeCompact(read, target);
    for (;;) {
      const progress = compact.step(ENTRIES_PER_STEP);
      if (progress === "done") break;
      if (progress === "commit") compact.commitNow();
    }
    // If a meta page is lost, the other one must not describe a partial copy.
    target.beginWrite().commitNow();
    // Drop the preallocated space, which only a running member needs.
    file.truncate(target.sizeBytes());
    file.syncNow();
    return file.sizeBytes();
  } catch (error) {
    attempt(() => disk.remove(path));
    throw error;
  } finally {
    read.close();
    file.close();
  }
}
