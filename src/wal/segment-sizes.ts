/**
 * Chooses the sizes of segments, which are allocated whole. Small ones keep a small store small, and large ones spare
 * a busy member the syncs of frequent cuts. Every release reads a segment's size from its first batch.
 */

import { SEGMENT_DISK_SHARE } from "../base/disk-budget.ts";
import { type Disk, leastFreeBytes } from "../io/index.ts";
import { DEFAULT_SEGMENT_BYTES } from "./format.ts";
import type { WalOptions } from "./types.ts";

export const SEGMENT_BYTES_MIN = 250_000;
/** Time for which a segment should last at the current load. */
const SEGMENT_MS = 60_000;
/** Duration of a sync from which the additional syncs of a cut can make requests time out. */
const SLOW_SYNC_MS = 1000;

export class SegmentSizes {
  /** Size of the first segment, and of those of an idle log. */
  readonly bytesMin: number;
  /** Size of the largest segment that the disk allowed at the latest cut. */
  bytesMax: number;
  readonly #configuredBytesMax: number;
  readonly #fastBytesMax: number;
  readonly #disk: Disk;
  readonly #directory: string;
  #cutMs: number;
  #writtenAtCutBytes = 0;

  constructor(options: WalOptions) {
    const { disk, directory, clock, segmentBytes = DEFAULT_SEGMENT_BYTES } = options;
    this.#fastBytesMax = options.fastSegmentBytes ?? segmentBytes;
    this.#disk = disk;
    this.#directory = directory;
    this.#configuredBytesMax = segmentBytes;
    this.bytesMax = segmentBytes;
    this.bytesMin = Math.min(SEGMENT_BYTES_MIN, segmentBytes);
    this.#cutMs = clock?.monotonicMs() ?? 0;
  }

  /**
   * Called at each cut, with the size of the new segment and of the whole log. Returns the size of the segment after
   * that. Sizes at most double, so that a short burst leaves no large segment behind.
   */
  afterCut(nowMs: number, writtenBytes: number, segmentBytes: number, logBytes: number): number {
    const filledBytes = writtenBytes - this.#writtenAtCutBytes;
    const forLoad = (filledBytes * SEGMENT_MS) / Math.max(1, nowMs - this.#cutMs);
    this.#cutMs = nowMs;
    this.#writtenAtCutBytes = writtenBytes;
    const doubled = 2 * Math.max(segmentBytes, filledBytes);
    return this.#limit(Math.min(forLoad, doubled, this.#fastBytesMax), logBytes);
  }

  /** Returns the least size for a segment that begins now. A slow disk gets the largest one, whatever the load. */
  forSyncTime(syncMs: number, logBytes: number): number {
    return syncMs < SLOW_SYNC_MS ? 0 : this.#limit(Number.POSITIVE_INFINITY, logBytes);
  }

  #limit(wantedBytes: number, logBytes: number): number {
    if (this.bytesMin === this.#configuredBytesMax) return this.bytesMin;
    const freeBytes = leastFreeBytes(this.#disk, [this.#directory]) ?? Number.POSITIVE_INFINITY;
    const forDisk = Math.max(this.bytesMin, (freeBytes + logBytes) * SEGMENT_DISK_SHARE);
    this.bytesMax = Math.min(this.#configuredBytesMax, forDisk);
    const bytes = Math.min(wantedBytes, this.bytesMax);
    return Math.max(this.bytesMin, Math.floor(bytes / 8) * 8);
  }
}
