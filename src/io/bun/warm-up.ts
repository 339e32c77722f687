/**
 * Reads a file sequentially on other threads, so that the kernel caches it. After a reboot, a database would otherwise
 * be read one page at a time and in random order, which takes minutes on a network volume.
 */
import { promises } from "node:fs";

/** Reads are small and few, because syncs share the disk with them, and an exit waits for them. */
const CHUNK_BYTES = 512 << 10;
const CONCURRENT_READS = 4;

/** Returns the number of bytes that were read. Errors only end the warm-up, because nothing depends on it. */
export async function warmUpFile(
  path: string,
  bytesMax: number,
  isCanceled: () => boolean,
): Promise<number> {
  const file = await promises.open(path, "r").catch(() => null);
  if (file === null) return 0;
  let nextPosition = 0;
  let readBytes = 0;
  const readChunks = async (): Promise<void> => {
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
    while (nextPosition < bytesMax && !isCanceled()) {
      const position = nextPosition;
      nextPosition += CHUNK_BYTES;
      const { bytesRead } = await file.read(
        buffer,
        0,
        Math.min(CHUNK_BYTES, bytesMax - position),
        position,
      );
      readBytes += bytesRead;
      // A file that has been replaced takes up its space for as long as it is open.
      if (bytesRead === 0 || (await file.stat()).nlink === 0) return;
    }
  };
  await Promise.allSettled(Array.from({ length: CONCURRENT_READS }, readChunks));
  await file.close().catch(() => {});
  return readBytes;
}
