/**
 * Keeps the expiry times of leases in a file, for a member that may live for only a second at a time. Renewals do not
 * pass through the log, so each start would otherwise give every lease its full TTL again.
 *
 * Invariants: a time is written before the grant or renewal is acknowledged. It counts only in the term after the one
 * that has written it, because any other member in between may have renewed the lease without this file. The file is
 * not synced: a power failure can lose the last renewals, but it also ends the programs that held those leases.
 *
 * The exception is a frozen or hung disk. Renewals are then acknowledged, and written once it responds, because the
 * alternative is to lose every lease. If the member is killed first, the programs have only the grace of a restart.
 */
import { type Clock, type Disk, DiskError, type DiskFile, whenResponsive } from "../../io/index.ts";

/** A slot has the ID of the lease, the term, and the expiry time in milliseconds since 1970. */
const SLOT_BYTES = 24;
/** Maximum time for which renewals wait for the disk. */
const WAIT_MS_MAX = 500;

export interface ExpiriesParts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly path: string;
  readonly term: number;
}

export class LeaseExpiries {
  readonly #parts: ExpiriesParts;
  readonly #slots = new Map<bigint, number>();
  readonly #freeSlots: number[] = [];
  readonly #slot = new Uint8Array(SLOT_BYTES);
  readonly #view = new DataView(this.#slot.buffer);
  /** Times of the renewals that wait until the disk has responded. */
  readonly #unwritten = new Map<bigint, number>();
  #isProbing = false;
  /** Null unless acknowledgements have to wait. */
  #waiting: (() => void)[] | null = null;
  #file: DiskFile | null = null;
  #isClosed = false;

  constructor(parts: ExpiriesParts) {
    this.#parts = parts;
  }

  /** Returns the times that the previous member has left. It must be called before `record`. */
  read(): Map<bigint, number> {
    const { disk, path, term } = this.#parts;
    const times = new Map<bigint, number>();
    if (!disk.exists(path)) return times;
    const file = disk.open(path, { readOnly: true });
    try {
      const bytes = new Uint8Array(file.sizeBytes());
      const length = file.readAt(bytes, 0, bytes.length, 0);
      const view = new DataView(bytes.buffer);
      for (let at = 0; at + SLOT_BYTES <= length; at += SLOT_BYTES) {
        if (view.getFloat64(at + 8, true) !== term - 1) continue;
        const id = view.getBigInt64(at, true);
        // An ID that was granted again can have two slots.
        times.set(id, Math.max(times.get(id) ?? 0, view.getFloat64(at + 16, true)));
      }
    } finally {
      file.close();
    }
    return times;
  }

  record(id: bigint, expiresWallMs: number): void {
    // The first time of a lease comes with a grant or a start, which use the disk anyway.
    if (!this.#slots.has(id)) this.#write(id, expiresWallMs);
    else {
      this.#unwritten.set(id, expiresWallMs);
      if (!this.#isProbing) this.#flushWhenResponsive();
    }
  }

  /** Calls `done` when the recorded renewals may be acknowledged. */
  whenRecorded(done: () => void): void {
    if (this.#waiting === null) done();
    else this.#waiting.push(done);
  }

  #flushWhenResponsive(): void {
    const { disk, path, clock } = this.#parts;
    const release = (): void => {
      const waiting = this.#waiting ?? [];
      this.#waiting = null;
      for (const done of waiting) done();
    };
    this.#isProbing = true;
    this.#waiting = [];
    const timer = clock.setTimer(WAIT_MS_MAX, release);
    whenResponsive(disk, [path], "write", () => {
      timer.cancel();
      this.#isProbing = false;
      this.#flush();
      release();
    });
  }

  #flush(): void {
    const times = [...this.#unwritten];
    this.#unwritten.clear();
    for (const [id, expiresWallMs] of times) this.#write(id, expiresWallMs);
  }

  #write(id: bigint, expiresWallMs: number): void {
    if (this.#isClosed) return;
    const { disk, path, term } = this.#parts;
    this.#view.setBigInt64(0, id, true);
    this.#view.setFloat64(8, term, true);
    this.#view.setFloat64(16, expiresWallMs, true);
    try {
      this.#file ??= disk.open(path, { create: true });
      this.#file.writeAt(this.#slot, 0, SLOT_BYTES, this.#slotOf(id) * SLOT_BYTES);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      // An outdated time would end a lease early. Without the file, leases get their full TTL at the next start.
      this.close();
      if (disk.exists(path)) disk.remove(path);
    }
  }

  /** Lets another lease have the slot of one that has ended. */
  forget(id: bigint): void {
    this.#unwritten.delete(id);
    const slot = this.#slots.get(id);
    if (this.#slots.delete(id)) this.#freeSlots.push(slot!);
  }

  close(): void {
    this.#flush();
    this.#isClosed = true;
    this.#file?.close();
    this.#file = null;
  }

  #slotOf(id: bigint): number {
    const slot = this.#slots.get(id) ?? this.#freeSlots.pop() ?? this.#slots.size;
    this.#slots.set(id, slot);
    return slot;
  }
}
