/**
 * One file system that the member writes to, and the reserve that it holds there. The reserve is a preallocated file
 * without a name, so neither other programs nor optional files can take it, and it ends with the member. The log and
 * the database get their share of it when the file system refuses them space.
 *
 * The reported free space is trusted until an allocation contradicts it. It is then measured by allocating.
 */
import {
  type Allocate,
  attempt,
  type Clock,
  type Disk,
  type DiskFile,
  type DiskSpace,
  isNoSpace,
  UNKNOWN_SPACE,
} from "../../io/index.ts";

export interface VolumeParts {
  readonly disk: Disk;
  readonly clock: Clock;
  /** Returns the size of the database and the log, as far as they are on this volume. */
  readonly ownBytes: () => number;
}

/** The reserve changes in steps of this size, and leaves as much free for small files. */
const STEP_BYTES = 512 * 1024;
/** Largest allocation of a trial, and the most that the reserve keeps beyond its need. */
const LARGE_BYTES = 64 << 20;
const TRIAL_INTERVAL_MS = 1000;
const RESERVE_NAME = "reserve.tmp";

export class Volume {
  readonly name: "database" | "log";
  readonly directory: string;
  reported: DiskSpace = UNKNOWN_SPACE;
  /** Space that is left for growing writes, as `SpaceAccount` has last computed it. It may be negative. */
  roomBytes = Number.POSITIVE_INFINITY;
  readonly #parts: VolumeParts;
  #freeBytes = Number.POSITIVE_INFINITY;
  #reserve: DiskFile | null = null;
  #reservedBytes = 0;
  #hasReserveFailed = false;
  /** Size that the member's files and the reserve can reach according to a trial, if that is less than reported. */
  #enforcedBytes = Number.POSITIVE_INFINITY;
  #nextTrialMs = Number.POSITIVE_INFINITY;

  constructor(name: Volume["name"], directory: string, parts: VolumeParts) {
    this.name = name;
    this.directory = directory;
    this.#parts = parts;
    // A power failure can bring back the name of an earlier reserve, which a trial may have grown to fill the disk.
    const path = `${directory}/${RESERVE_NAME}`;
    if (parts.disk.exists(path)) attempt(() => parts.disk.remove(path));
  }

  /** Space that the member can still use, including its reserve. */
  get availableBytes(): number {
    return this.#freeBytes + this.#reservedBytes;
  }

  get reservedBytes(): number {
    return this.#reservedBytes;
  }

  /** Whether the file system has refused space that it reports as free. */
  get isOverstated(): boolean {
    return this.#nextTrialMs !== Number.POSITIVE_INFINITY;
  }

  /** Takes a reading that was made on another thread. */
  note(reported: DiskSpace): void {
    this.reported = reported;
    const leftBytes = this.#enforcedBytes - this.#parts.ownBytes() - this.#reservedBytes;
    this.#freeBytes = Math.max(0, Math.min(reported.freeBytes, leftBytes));
  }

  /** Reads the free space, and brings the reserve as close to `reserveBytes` as that allows. */
  measure(reserveBytes: number): void {
    this.#read();
    if (!this.reported.canReserve || this.#hasReserveFailed) return;
    const excessBytes = this.#reservedBytes - reserveBytes;
    const wantedBytes = Math.floor(
      Math.min(reserveBytes + STEP_BYTES, this.availableBytes - STEP_BYTES),
    );
    const mustGrow = excessBytes < 0 && wantedBytes >= this.#reservedBytes + STEP_BYTES;
    const mustShrink = excessBytes > 2 * STEP_BYTES + Math.min(LARGE_BYTES, this.#freeBytes / 16);
    if (!mustGrow && !mustShrink) return;
    if (!this.#resize(wantedBytes)) this.#nextTrialMs = 0;
    this.#read();
  }

  readonly allocate: Allocate = (file, sizeBytes) => {
    for (;;) {
      const error = attempt(() => file.preallocate(sizeBytes));
      if (error === null) return;
      if (!isNoSpace(error) || this.#reservedBytes === 0) throw error;
      this.#nextTrialMs = 0;
      const shareBytes = Math.max(STEP_BYTES, sizeBytes - file.sizeBytes());
      if (!this.#resize(Math.max(0, this.#reservedBytes - shareBytes))) throw error;
    }
  };

  /** Returns the reserve to the file system. Closing it alone would do that only some time later. */
  close(): void {
    this.#resize(0);
    attempt(() => this.#reserve?.close());
    this.#reserve = null;
    this.#reservedBytes = 0;
  }

  #read(): void {
    const { disk, clock, ownBytes } = this.#parts;
    const reported = disk.space?.read(this.directory) ?? UNKNOWN_SPACE;
    if (this.isOverstated && clock.monotonicMs() >= this.#nextTrialMs) {
      const freeBytes = this.#allocatableBytes();
      const expectedBytes = Math.min(LARGE_BYTES, reported.freeBytes - 2 * STEP_BYTES);
      const isTrusted = freeBytes >= expectedBytes || this.#hasReserveFailed;
      this.#enforcedBytes = isTrusted ? Infinity : ownBytes() + this.#reservedBytes + freeBytes;
      this.#nextTrialMs = isTrusted ? Infinity : clock.monotonicMs() + TRIAL_INTERVAL_MS;
    }
    this.note(reported);
  }

  /** Grows the reserve as far as the file system allows, and shrinks it again. */
  #allocatableBytes(): number {
    const reservedBytes = this.#reservedBytes;
    for (let bytes = LARGE_BYTES; bytes >= STEP_BYTES / 8; bytes /= 2)
      this.#resize(this.#reservedBytes + bytes);
    const reachedBytes = this.#reservedBytes;
    this.#resize(reservedBytes);
    return reachedBytes - this.#reservedBytes;
  }

  #resize(sizeBytes: number): boolean {
    if (sizeBytes === this.#reservedBytes) return true;
    const { disk } = this.#parts;
    const error = attempt(() => {
      if (this.#reserve === null) {
        this.#reserve = disk.open(`${this.directory}/${RESERVE_NAME}`, { create: true });
        disk.remove(this.#reserve.path);
      }
      if (sizeBytes < this.#reservedBytes) this.#reserve.truncate(sizeBytes);
      else this.#reserve.preallocate(sizeBytes);
      this.#reservedBytes = sizeBytes;
    });
    // Some file systems cannot change a file without a name. The member then relies on their reports.
    if (error !== null && !isNoSpace(error)) this.#hasReserveFailed = true;
    return error === null;
  }
}
