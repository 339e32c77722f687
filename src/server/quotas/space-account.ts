/**
 * The member's account of space: what uses it, and how much room the quota and the disk leave. Admission, compaction,
 * the warnings and the metrics all take their figures from here. It only measures, and decides nothing.
 *
 * The quota counts the bytes in use and not the size of the file. Free pages are reused before the file grows, so an
 * operator who has deleted and compacted can write again without defragmenting (docs/reference/divergence.md).
 */
import type { SpaceBreakdown } from "../../api/index.ts";
import type { Database } from "../../database/index.ts";
import { ROW_OVERHEAD_BYTES, type Store } from "../../mvcc/index.ts";
import { SEGMENT_DISK_SHARE } from "../../wal/index.ts";
import type { FreeSpace } from "./free-space.ts";
import { HistoryLedger } from "./history-ledger.ts";

export interface SpaceLimits {
  /** Infinity for none. */
  readonly quotaBytes: number;
  readonly compactsWhenFull: boolean;
}

export interface SpaceAccountParts {
  readonly store: Store;
  readonly database: Database;
  readonly leases: { count(): number };
  readonly wal: { readonly sizeBytes: number; readonly segmentBytesMax: number };
  readonly free: FreeSpace;
  readonly limits: SpaceLimits;
  readonly isInMemory: boolean;
}

/** Space that a lease takes in the database, where its pages are about half full. */
const LEASE_BYTES = 80;
/** Maximum ratio of the size of pages to the size of the rows that were written to them. */
const PAGE_RATIO_MAX = 1.25;
/** Disk space for a start, and for the pages that the commits of a compaction copy. */
const RESERVE_BYTES = 4 << 20;
/** Disk space for each byte of a write: its log entry, its row and the reserve for deleting it. */
const DISK_BYTES_PER_BYTE = 3;
/** With more room on the disk than this, the limits on pending proposals keep them from filling it. */
const AMPLE_DISK_BYTES = 4 * 2 ** 30;

export class SpaceAccount {
  readonly limits: SpaceLimits;
  readonly history: HistoryLedger;
  /** Size of the values that pending puts with `ignore_value` will store. */
  pendingRewriteBytes = 0;
  readonly #parts: SpaceAccountParts;
  #tombstones = { revision: 0, bytes: 0 };
  #diskRoomBytes = Number.POSITIVE_INFINITY;
  /** Size of the pending writes that count against the disk. */
  #pendingBytes = 0;
  /** Size of the writes that `#diskRoomBytes` does not reflect yet. */
  #unmeasuredBytes = 0;

  constructor(parts: SpaceAccountParts) {
    this.#parts = parts;
    this.limits = parts.limits;
    this.history = new HistoryLedger(parts.store, () => {
      const rowBytes = (this.usedBytes() - this.#leaseBytes()) / PAGE_RATIO_MAX;
      const { store } = parts;
      const versions = store.indexSize().revisions - store.keyCount();
      return Math.max(versions * ROW_OVERHEAD_BYTES, rowBytes - this.#liveRowBytes());
    });
    this.history.update();
  }

  onApplied(): void {
    this.history.update();
    if (this.#parts.free.isOutdated()) this.measureDisk();
  }

  /** Returns the size of the database without its free pages, including the rows that are not committed yet. */
  usedBytes(): number {
    const { database } = this.#parts;
    return database.inUseBytes() + database.volatileBytes();
  }

  /** Divides the used space. The index gives the size of the rows of keys, and the rest is other state. */
  use(): SpaceBreakdown {
    const { database, wal } = this.#parts;
    const leaseBytes = this.#leaseBytes();
    const restBytes = this.usedBytes() - leaseBytes;
    const liveRowBytes = this.#liveRowBytes();
    const historyRowBytes = this.history.bytes();
    const ratio = Math.min(PAGE_RATIO_MAX, restBytes / Math.max(1, liveRowBytes + historyRowBytes));
    const liveBytes = Math.min(restBytes, Math.round(liveRowBytes * Math.max(1, ratio)));
    const historyBytes = Math.min(restBytes - liveBytes, Math.round(historyRowBytes * ratio));
    return {
      liveBytes,
      historyBytes,
      leaseBytes,
      otherBytes: restBytes - liveBytes - historyBytes,
      pinnedBytes: database.pinnedBytes(),
      logBytes: wal.sizeBytes,
    };
  }

  /** Returns the space that --compact-when-full can free, or 0 without that setting. */
  reclaimableBytes(): number {
    return this.limits.compactsWhenFull ? this.use().historyBytes : 0;
  }

  /** Returns the memory that the history takes. */
  historyMemoryBytes(): number {
    const { store, isInMemory } = this.#parts;
    return store.historyIndexBytes() + (isInMemory ? this.use().historyBytes : 0);
  }

  fitsQuota(bytes: number): boolean {
    const { database, store } = this.#parts;
    const { quotaBytes, compactsWhenFull } = this.limits;
    if (!compactsWhenFull) return database.inUseBytes() + bytes < quotaBytes;
    const exemptBytes = this.#tombstones.revision === store.revision() ? this.#tombstones.bytes : 0;
    // If a burst overshot the quota by a whole batch, a small deletion would not make room.
    return this.usedBytes() - exemptBytes + bytes < quotaBytes;
  }

  /**
   * Stops counting the tombstones of the latest revision. A compaction can remove them only after a further write, so
   * they could otherwise keep an empty store full forever.
   */
  exemptTombstones(revision: number, bytes: number): void {
    this.#tombstones = { revision, bytes };
  }

  /** Returns the free space on the database's disk. */
  freeDiskBytes(): number {
    return this.#parts.free.databaseBytes;
  }

  /** Returns the disk space that the member needs in order to start and to compact. */
  #diskReserveBytes(): number {
    const { database, wal } = this.#parts;
    const segmentBytes = (this.freeDiskBytes() + wal.sizeBytes) * SEGMENT_DISK_SHARE;
    return RESERVE_BYTES + database.growthStepBytes() + Math.min(wal.segmentBytesMax, segmentBytes);
  }

  /** Returns the disk space that is left after the reserve and the tombstones of all keys. It may be negative. */
  diskRoomBytes(): number {
    return this.#diskRoomBytes;
  }

  /** Returns whether a write and the pending ones leave the reserve free. */
  fitsDisk(bytes: number): boolean {
    const { free } = this.#parts;
    if (free.isOutdated()) this.measureDisk();
    const roomBytes = Math.min(this.#diskRoomBytes, free.separateLogBytes - RESERVE_BYTES);
    return (this.#unmeasuredBytes + bytes) * DISK_BYTES_PER_BYTE <= roomBytes;
  }

  /** Returns by how much the database must shrink for one write to fit the disk, or Infinity if that cannot help. */
  diskShortfallBytes(bytes: number): number {
    const neededBytes = bytes * DISK_BYTES_PER_BYTE;
    const lacksLogSpace = neededBytes > this.#parts.free.separateLogBytes - RESERVE_BYTES;
    return lacksLogSpace
      ? Number.POSITIVE_INFINITY
      : Math.max(0, neededBytes - this.#diskRoomBytes);
  }

  measureDisk(): void {
    const { free, database, store } = this.#parts;
    free.read();
    const allocatedBytes = Math.max(0, database.fileBytes() - database.sizeBytes());
    const tombstoneBytes = store.recordSizes().keyBytes + store.keyCount() * ROW_OVERHEAD_BYTES;
    const futureBytes = (database.volatileBytes() + tombstoneBytes) * PAGE_RATIO_MAX;
    this.#diskRoomBytes =
      free.databaseBytes + allocatedBytes - futureBytes - this.#diskReserveBytes();
    this.#unmeasuredBytes = this.#pendingBytes;
  }

  /** Returns whether pending writes must be reserved, because together they could fill the disk. */
  isDiskTight(): boolean {
    return Math.min(this.#diskRoomBytes, this.#parts.free.separateLogBytes) < AMPLE_DISK_BYTES;
  }

  /** Returns the size of the reserved writes that have not been applied yet. */
  pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** Returns whether less than the reserve is free. */
  isDiskExhausted(): boolean {
    return this.freeDiskBytes() < this.#diskReserveBytes();
  }

  /** Returns whether other files take most of the disk. */
  isDiskCrowded(): boolean {
    return this.#usableDiskBytes() < this.#parts.free.capacityBytes / 2;
  }

  #usableDiskBytes(): number {
    const { database, wal, free } = this.#parts;
    const logBytes = Number.isFinite(free.separateLogBytes) ? 0 : wal.sizeBytes;
    return free.databaseBytes + database.fileBytes() + logBytes;
  }

  /** Counts an admitted write until `release`, so that its space is not granted twice. */
  reserve(bytes: number, rewrittenBytes: number): void {
    this.#pendingBytes += bytes;
    this.#unmeasuredBytes += bytes;
    this.pendingRewriteBytes += rewrittenBytes;
  }

  release(bytes: number, rewrittenBytes: number): void {
    this.#pendingBytes -= bytes;
    this.pendingRewriteBytes -= rewrittenBytes;
  }

  #liveRowBytes(): number {
    const { store } = this.#parts;
    const { keyBytes, valueBytes } = store.recordSizes();
    return keyBytes + valueBytes + store.keyCount() * ROW_OVERHEAD_BYTES;
  }

  #leaseBytes(): number {
    return Math.min(this.usedBytes(), this.#parts.leases.count() * LEASE_BYTES);
  }
}
