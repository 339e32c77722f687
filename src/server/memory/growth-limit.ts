/**
 * Limits a store of `open` that is held in memory, because it shares its control group with its program. While the
 * group is short of memory, the store may grow only a little beyond the size at which the shortage began. That is
 * enough for the writes during a peak of the program, and for a small store beside a large program.
 */
import type { MemoryMarks } from "./memory-marks.ts";

/** Growth during a shortage, as a fraction of the group's limit, with a maximum that fits every margin. */
const ALLOWANCE_PART = 1 / 64;
const ALLOWANCE_BYTES_MAX = 8 * 1024 * 1024;
/**
 * Memory that a member under load takes beside its store. An idle or restarted one takes much less, so the measured
 * memory alone would let the store grow after every pause, until the load no longer fits.
 */
const LOADED_BYTES = 64 * 1024 * 1024;
/** Memory beside its store above which a member is certainly not idle. */
const IDLE_BYTES_MAX = 56 * 1024 * 1024;
const EMPTY_STORE_BYTES = 2 * 1024 * 1024;
/** Copies of a response that the member and its program hold together. */
const RESPONSE_COPIES = 6;
/** Responses of this size are always allowed, so that a full store can be read in pages. */
const RESPONSE_BYTES_MIN = 4 * 1024 * 1024;
/** Free memory for each byte of the writes that are handled at once during a shortage. */
const WRITE_COPIES = 64;
/** Free memory that a full store needs for a stream of overwrites, and for a single small write. */
const STREAM_ROOM_BYTES = 20 * 1024 * 1024;
const SMALL_ROOM_BYTES = 6 * 1024 * 1024;
const SMALL_WRITE_BYTES = 4096;

export class GrowthLimit {
  isExceeded = false;
  /** Whether the garbage of a heavy load is about to fill the group, so that writes should pause. */
  isOutrun = false;
  /** Size above which even a write that adds no data is rejected. */
  overwriteBytesMax = Number.POSITIVE_INFINITY;
  /** Size of the pending writes above which further ones wait. */
  pendingBytesMax = Number.POSITIVE_INFINITY;
  allowanceBytes = 0;
  responseBytesMax = Number.POSITIVE_INFINITY;
  /** Smallest size since the group last had room. It begins at 0, so that restarts cannot add up allowances. */
  #baseBytes = 0;

  /** `marks` apply to the memory of the member, of which `ownBytes` have survived a collection. */
  update(storeBytes: number, ownBytes: number, groupLimitBytes: number, marks: MemoryMarks): void {
    const loadedBytes = Math.max(ownBytes, storeBytes + LOADED_BYTES);
    const hasRoom = marks.pressureOf(loadedBytes) === 0;
    this.allowanceBytes = Math.min(groupLimitBytes * ALLOWANCE_PART, ALLOWANCE_BYTES_MAX);
    this.#baseBytes = hasRoom ? storeBytes : Math.min(this.#baseBytes, storeBytes);
    this.isOutrun = ownBytes > storeBytes + LOADED_BYTES && marks.pressureOf(ownBytes) >= 2;
    const freeBytes = marks.limitBytes - loadedBytes;
    this.responseBytesMax = Math.max(Math.floor(freeBytes / RESPONSE_COPIES), RESPONSE_BYTES_MIN);
    // A store of two allowances is small, unless the member has already passed a mark.
    const baseBytes = Math.max(
      this.#baseBytes,
      marks.pressureOf(ownBytes) === 0 ? this.allowanceBytes : EMPTY_STORE_BYTES,
    );
    this.isExceeded = storeBytes > baseBytes + this.allowanceBytes;
    const roomBytes = marks.limitBytes - ownBytes;
    const isSmall = storeBytes <= 2 * this.allowanceBytes;
    // Overwrites never use up the allowance, but their load can still fill the group.
    this.isExceeded ||=
      ownBytes > storeBytes + IDLE_BYTES_MAX && roomBytes < STREAM_ROOM_BYTES && !isSmall;
    // An idle member reaches its loaded size faster than it is measured, so that size decides.
    const isTight = this.isExceeded && freeBytes < STREAM_ROOM_BYTES;
    const smallBytes = roomBytes < SMALL_ROOM_BYTES ? 0 : SMALL_WRITE_BYTES;
    this.overwriteBytesMax = isTight ? smallBytes : Number.POSITIVE_INFINITY;
    this.pendingBytesMax =
      hasRoom || (isSmall && !this.isExceeded)
        ? Number.POSITIVE_INFINITY
        : Math.max(0, roomBytes) / WRITE_COPIES;
  }
}
