/** Sizes of the archive's buffers, which are smaller if the member has little memory. */
import type { RestoreMemory } from "../../io/index.ts";
import type { ObjectTools } from "./envelope.ts";

const MIB = 1024 * 1024;
/** Memory limit from which on the buffers have their full sizes. */
const AMPLE_BYTES = 1024 * MIB;
/** Memory limit below which the buffers do not shrink any further. */
const SCARCE_BYTES = 64 * MIB;
/** Free memory that a restore leaves to everything but its downloads. */
const RESERVED_BYTES = 48 * MIB;
/** Memory for each byte that is being downloaded: four copies, and as much garbage. */
const DOWNLOAD_COPIES = 8;

export interface BufferSizes {
  /** Entries of one log object before compression. They are copied about four times. */
  readonly objectBytes: number;
  /** Log objects that are merged into one. */
  readonly mergedBytes: number;
  /** Parts of a base that are uploaded at once. */
  readonly uploads: number;
  /** One part of a base or an image. It is copied about four times, in both directions. */
  readonly partBytes: number;
  /** Parts or log files that a restore downloads at once if little memory is free. A larger one is downloaded alone. */
  readonly downloadBytes: number;
  /** Rows that a replay commits at once. They take about four times as much memory. */
  readonly batchBytes: number;
  /** Pages that a replay caches. */
  readonly pageCacheBytes: number;
}

export function bufferSizes(limitBytes: number = Number.POSITIVE_INFINITY): BufferSizes {
  const memoryLimitBytes = Math.max(limitBytes, SCARCE_BYTES);
  const part = Math.min(1, memoryLimitBytes / AMPLE_BYTES);
  return {
    objectBytes: Math.floor(8 * MIB * part),
    mergedBytes: Math.floor(16 * MIB * part),
    uploads: Math.ceil(4 * part),
    partBytes: Math.ceil(8 * part) * (MIB / 2),
    downloadBytes: Math.min(64 * MIB, (memoryLimitBytes / 32) * Math.max(part, 1 / 2)),
    batchBytes: Math.min(64 * MIB, memoryLimitBytes / 128),
    pageCacheBytes: Math.floor(Math.min(256 * MIB, (memoryLimitBytes / 16) * part)),
  };
}

/**
 * Returns how many bytes the maintenance of a running member may download at once. The sizes above are no such bound,
 * because the store may fill the memory, and a process with more memory may have written the objects.
 */
export function maintenanceWindow({ roomBytes }: ObjectTools): number {
  return (roomBytes?.() ?? Number.POSITIVE_INFINITY) / DOWNLOAD_COPIES;
}

/** Returns how many bytes a restore may download at once, if it still has to store `totalBytes`. */
export function downloadWindow(memory: RestoreMemory | undefined, totalBytes: number): number {
  const takenBytes = RESERVED_BYTES + (memory?.isInMemory ? totalBytes : 0);
  const spareBytes = ((memory?.freeBytes?.() ?? 0) - takenBytes) / DOWNLOAD_COPIES;
  const { downloadBytes } = bufferSizes(memory?.limitBytes);
  return Math.min(Math.max(downloadBytes, spareBytes), bufferSizes().downloadBytes);
}
