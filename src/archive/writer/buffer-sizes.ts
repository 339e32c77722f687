/** Sizes of the archive's buffers, which are smaller if the member has little memory. */
const MIB = 1024 * 1024;
/** Memory limit from which on the buffers have their full sizes. */
const AMPLE_BYTES = 1024 * MIB;

export interface BufferSizes {
  /** Entries of one log object before compression. They are copied about four times. */
  readonly objectBytes: number;
  /** Log objects that are merged into one. */
  readonly mergedBytes: number;
  /** Parts of a base that are uploaded at once. */
  readonly uploads: number;
}

export function bufferSizes(memoryLimitBytes: number = Number.POSITIVE_INFINITY): BufferSizes {
  const part = Math.min(1, memoryLimitBytes / AMPLE_BYTES);
  return {
    objectBytes: Math.floor(8 * MIB * part),
    mergedBytes: Math.floor(16 * MIB * part),
    uploads: Math.ceil(4 * part),
  };
}
