/** Returns the disk space and memory that a past load has left to a store of `open`, which has no operator. */
import type { Database } from "../../database/index.ts";
import { type Clock, type Disk, type Timer, whenResponsive } from "../../io/index.ts";
import type { Store } from "../../mvcc/index.ts";
import type { WriteAheadLog } from "../../wal/index.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";
import type { Defragmenter } from "./defragmenter.ts";

export interface StoreShrinkerParts {
  readonly database: Database;
  readonly store: Store;
  readonly wal: WriteAheadLog;
  readonly defragmenter: Defragmenter;
  readonly memory: Pick<MemoryGuard, "noteReleased">;
  readonly clock: Clock;
  readonly disk: Disk;
}

const CHECK_MS = 1000;
/** Number of consecutive checks that must find the file mostly free, or the store idle. */
const CHECKS_MIN = 5;
/** Under a steady load, a compaction frees at most half of the file, which the next writes need again. */
const FREE_PART_MIN = 2 / 3;
const FREE_BYTES_MIN = 16 * 1024 * 1024;
/** Size of the writes after which an idle member collects its garbage. */
const BURST_BYTES_MIN = 32 * 1024 * 1024;

export class StoreShrinker {
  readonly #parts: StoreShrinkerParts;
  #timer: Timer | null = null;
  #isShrinking = false;
  #isStopped = false;
  /** The first check suffices after a start, because a script may end before the next one. */
  #sparseChecks = CHECKS_MIN;
  #idleChecks = 0;
  #revision = 0;
  #collectedAtBytes = 0;
  /** Free space that the last defragmentation could not return, and that another one would not return either. */
  #stuckBytes = 0;

  constructor(parts: StoreShrinkerParts) {
    this.#parts = parts;
  }

  start(): void {
    this.#schedule(0);
  }

  /** Called after entries were applied, and after a compaction. */
  onApplied(): void {
    if (this.#timer !== null) return;
    this.#idleChecks = 0;
    this.#schedule(CHECK_MS);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(delayMs: number): void {
    if (this.#isStopped) return;
    const { clock, disk, database } = this.#parts;
    this.#timer = clock.setTimer(delayMs, () => {
      if (this.#sparseChecks < CHECKS_MIN - 1) this.#check();
      else whenResponsive(disk, [database.path], "read-write", () => this.#check());
    });
  }

  #check(): void {
    if (this.#isStopped) return;
    const { database, store, wal, memory } = this.#parts;
    this.#idleChecks = store.revision() === this.#revision ? this.#idleChecks + 1 : 0;
    this.#revision = store.revision();
    const burstBytes = wal.writtenBytes - this.#collectedAtBytes;
    if (this.#idleChecks >= CHECKS_MIN && burstBytes >= BURST_BYTES_MIN) {
      this.#collectedAtBytes = wal.writtenBytes;
      memory.noteReleased(burstBytes);
    }
    const freeBytes = this.#freeBytes();
    this.#stuckBytes = Math.min(this.#stuckBytes, freeBytes);
    const neededBytes = Math.max(FREE_BYTES_MIN, database.sizeBytes() * FREE_PART_MIN);
    this.#sparseChecks = freeBytes - this.#stuckBytes >= neededBytes ? this.#sparseChecks + 1 : 0;
    if (this.#sparseChecks >= CHECKS_MIN && !this.#isShrinking && !this.#hasReaders())
      this.#shrink();
    // The pages of a compaction do not become free while a backup reads them.
    const isPending = this.#sparseChecks > 0 || this.#idleChecks < CHECKS_MIN || this.#hasReaders();
    this.#timer = null;
    if (isPending) this.#schedule(CHECK_MS);
  }

  /** A backup keeps the old pages, so moving them would only compete with it. */
  #shrink(): void {
    this.#isShrinking = true;
    this.#parts.defragmenter.runUnless(
      () => this.#hasReaders(),
      (isComplete) => {
        this.#isShrinking = false;
        if (isComplete) this.#stuckBytes = this.#freeBytes();
        this.onApplied();
      },
    );
  }

  #hasReaders(): boolean {
    return this.#parts.database.openReadTransactions() > 0;
  }

  #freeBytes(): number {
    const { database } = this.#parts;
    return database.sizeBytes() - database.inUseBytes();
  }
}
