/**
 * Reads a file sequentially on other threads, so that the kernel caches it. After a reboot, a database would otherwise
 * be read one page at a time and in random order, which takes minutes on a network volume.
 *
 * The chunks are read from the last to the first, which avoids the kernel's read-ahead. Where two ext4 extents meet,
 * that can issue hundreds of one-block requests, behind which the serving thread waits for seconds on a throttled disk.
 */
import { promises } from "node:fs";

/** Reads are small and few, because syncs share the disk with them, and an exit waits for them. */
const CHUNK_BYTES = 1 << 20;
const CONCURRENT_READS = 4;

/** Returns the number of bytes that were read. Errors only end the warm-up, because nothing depends on it. */
export async function warmUpFile(
  path: string,
  bytesMax: number,
  isCanceled: () => boolean,
): Promise<number> {
  const file = await promises.open(path, "r").catch(() => null);
  if (file === null) return 0;
  const { size } = await file.stat().catch(() => ({ size: 0 }));
  let unreadBytes = Math.min(size, bytesMax);
  let readBytes = 0;
  const readChunks = async (): Promise<void> => {
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
    while (unreadBytes > 0 && !isCanceled()) {
      const length = unreadBytes % CHUNK_BYTES || CHUNK_BYTES;
      unreadBytes -= length;
      const [{ bytesRead }, { nlink }] = await Promise.all([
        file.read(buffer, 0, length, unreadBytes),
        file.stat(),
      ]);
      readBytes += bytesRead;
      // A file that has been replaced takes up its space for as long as it is open.
      if (nlink === 0) return;
    }
  };
  await Promise.allSettled(Array.from({ length: CONCURRENT_READS }, readChunks));
  await file.close().catch(() => {});
  return readBytes;
}
