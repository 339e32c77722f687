/** The volumes of the database and the log, and the age of their latest reading. */

import { neededDiskBytes } from "../../base/disk-budget.ts";
import type { Database } from "../../database/index.ts";
import type { Clock, Disk } from "../../io/index.ts";
import type { WriteAheadLog } from "../../wal/index.ts";
import { Volume } from "./volume.ts";

export interface FreeSpaceParts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly database: Database;
  readonly wal: WriteAheadLog;
  readonly databaseDirectory: string;
  readonly logDirectory: string;
}

/** Maximum age of a reading that admits a write, because other programs use the disk too. */
const AGE_MS_MAX = 100;
/** A reading is also outdated once this much has been written. */
export const UNMEASURED_BYTES_MAX: number = 512 * 1024;

export class FreeSpace {
  readonly database: Volume;
  /** The same object as `database`, unless the log is on another file system. */
  readonly log: Volume;
  readonly volumes: readonly Volume[];
  readonly #parts: FreeSpaceParts;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #measuredWrittenBytes = 0;

  constructor(parts: FreeSpaceParts) {
    const { disk, clock, database, wal, databaseDirectory, logDirectory } = parts;
    this.#parts = parts;
    const isShared = disk.space?.isShared(databaseDirectory, logDirectory) ?? true;
    const ownBytes = (): number => database.fileBytes() + (isShared ? wal.sizeBytes : 0);
    this.database = new Volume("database", databaseDirectory, { disk, clock, ownBytes });
    this.log = isShared
      ? this.database
      : new Volume("log", logDirectory, { disk, clock, ownBytes: () => wal.sizeBytes });
    this.volumes = isShared ? [this.database] : [this.database, this.log];
    database.allocateWith(this.database.allocate);
    wal.allocate = this.log.allocate;
  }

  /** Frees the reserves. This follows the last checkpoint of the index, which would otherwise take their space. */
  close(): void {
    for (const volume of this.volumes) volume.close();
  }

  leastBytes(): number {
    return Math.min(this.database.availableBytes, this.log.availableBytes);
  }

  /** Returns the value that `leastBytes` should not fall below. */
  neededBytes(): number {
    const { reported } =
      this.log.availableBytes < this.database.availableBytes ? this.log : this.database;
    return neededDiskBytes(this.#parts.database.inUseBytes(), reported.capacityBytes || Infinity);
  }

  isOutdated(): boolean {
    return this.hasLogGrown() || this.#parts.clock.monotonicMs() >= this.#measuredMs + AGE_MS_MAX;
  }

  hasLogGrown(): boolean {
    return this.#parts.wal.writtenBytes > this.#measuredWrittenBytes + UNMEASURED_BYTES_MAX;
  }

  /** Reads the free space, and adjusts the reserves. */
  measure(reserveBytesOf: (volume: Volume) => number): void {
    for (const volume of this.volumes) volume.measure(reserveBytesOf(volume));
    this.#measuredMs = this.#parts.clock.monotonicMs();
    this.#measuredWrittenBytes = this.#parts.wal.writtenBytes;
  }

  /** Reads the free space on another thread. A reading that `measure` has overtaken is dropped. */
  readInBackground(done: () => void): void {
    const measuredMs = this.#measuredMs;
    let pending = this.volumes.length;
    for (const volume of this.volumes) {
      this.#parts.disk.space?.readInBackground(volume.directory, (space) => {
        if (this.#measuredMs === measuredMs) volume.note(space);
        if (--pending === 0) done();
      });
    }
  }
}
