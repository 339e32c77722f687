/** Caches the free space of the member's disks, and reads it again as time passes and as the log is written. */
import { attempt, type Clock, type Disk, leastFreeBytes } from "../../io/index.ts";

export interface FreeSpaceParts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly wal: { readonly writtenBytes: number };
  readonly databaseDirectory: string;
  readonly logDirectory: string;
}

/** Maximum age of a reading, because other programs use the disk too. */
const AGE_MS_MAX = 100;
/** A reading is also outdated once this fraction of the free space has been written to the log. */
const WRITTEN_FRACTION = 1 / 64;
/** Two readings that differ by less than this are treated as those of one disk. */
const SAME_DISK_BYTES = 1 << 20;

export class FreeSpace {
  /** Free space on the disk of the database. Infinity if it is unlimited or unknown. */
  databaseBytes = Number.POSITIVE_INFINITY;
  /** Free space on the disk of the log if that is another disk, and otherwise Infinity. */
  separateLogBytes = Number.POSITIVE_INFINITY;
  /** Size of the database's disk, or 0 if it is unknown. */
  capacityBytes = 0;
  readonly #parts: FreeSpaceParts;
  #nextMs = Number.NEGATIVE_INFINITY;
  #nextWrittenBytes = 0;

  constructor(parts: FreeSpaceParts) {
    this.#parts = parts;
  }

  leastBytes(): number {
    return Math.min(this.databaseBytes, this.separateLogBytes);
  }

  isOutdated(): boolean {
    const { clock, wal } = this.#parts;
    return wal.writtenBytes > this.#nextWrittenBytes || clock.monotonicMs() >= this.#nextMs;
  }

  read(): void {
    const { disk, clock, wal, databaseDirectory, logDirectory } = this.#parts;
    const freeIn = (directory: string): number =>
      leastFreeBytes(disk, [directory]) ?? Number.POSITIVE_INFINITY;
    this.databaseBytes = freeIn(databaseDirectory);
    attempt(() => {
      this.capacityBytes = disk.capacityOf?.(databaseDirectory) ?? 0;
    });
    const logBytes = freeIn(logDirectory);
    const isSeparate = Math.abs(logBytes - this.databaseBytes) > SAME_DISK_BYTES;
    this.separateLogBytes = isSeparate ? logBytes : Number.POSITIVE_INFINITY;
    this.#nextMs = clock.monotonicMs() + AGE_MS_MAX;
    this.#nextWrittenBytes = wal.writtenBytes + this.leastBytes() * WRITTEN_FRACTION;
  }
}
