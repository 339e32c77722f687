/** Writes a copy of a database to a durable file. */
import { attempt, type Clock } from "../../io/index.ts";
import { StagedFile, type StagingDisk } from "../../storage/index.ts";
import { CHUNK_BYTES } from "./repair-messages.ts";

/** Maximum number of chunks that are requested before the first of them arrives. */
const WINDOW_CHUNKS = 4;
const SECTOR_BYTES = 4096;

export interface CopyTarget extends StagingDisk {
  /** Path of the new file. */
  readonly path: string;
  readonly isCancelled: () => boolean;
}

/** Stores the chunks that `read` returns durably. Returns null, or the reason for a failure. Throws DiskError. */
export async function copyChunks(
  target: CopyTarget,
  sizeBytes: number,
  read: (offset: number) => Promise<Uint8Array | string>,
): Promise<string | null> {
  const file = new StagedFile(target, target.path, sizeBytes);
  try {
    const count = Math.ceil(sizeBytes / CHUNK_BYTES);
    const requested: Promise<Uint8Array | string>[] = [];
    for (let done = 0; done < count; done++) {
      while (requested.length < Math.min(WINDOW_CHUNKS, count - done)) {
        requested.push(read((done + requested.length) * CHUNK_BYTES));
      }
      const chunk = await requested.shift()!;
      if (typeof chunk === "string") return chunk;
      if (target.isCancelled()) return "the member is stopping";
      const offset = done * CHUNK_BYTES;
      if (chunk.length !== Math.min(CHUNK_BYTES, sizeBytes - offset))
        return "a chunk is incomplete";
      file.write(chunk);
    }
    await file.finished();
    return null;
  } finally {
    file.close();
  }
}

/** Copies a local file like `copyChunks`. Unreadable sectors become zeros, because they may belong to free pages. */
export async function copyFile(
  target: CopyTarget,
  from: string,
  clock: Clock,
): Promise<string | null> {
  const file = target.disk.open(from, { readOnly: true });
  try {
    const sizeBytes = file.sizeBytes();
    return await copyChunks(target, sizeBytes, (offset) => {
      const chunk = new Uint8Array(Math.min(CHUNK_BYTES, sizeBytes - offset));
      for (let at = 0; at < chunk.length; at += SECTOR_BYTES) {
        const length = Math.min(SECTOR_BYTES, chunk.length - at);
        attempt(() => file.readAt(chunk, at, length, offset + at));
      }
      return new Promise((resolve) => clock.soon(() => resolve(chunk)));
    });
  } finally {
    file.close();
  }
}
