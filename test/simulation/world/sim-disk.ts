/** The disk of one member: syncs take time, and sometimes very long. */
import { attempt } from "../../../src/io/index.ts";
import { type Fault, FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import type { SimProcess } from "./sim-process.ts";

export class SimDisk extends FaultDisk {
  /** Syncs take up to so long. */
  syncMsMax = 4;
  /** Mean time that each sync takes in addition. */
  slowSyncMs = 0;
  /** Paths that were synced on the member's own thread. */
  blockingSyncs: string[] = [];
  /** Capacity while no other program fills the disk. */
  sizeBytes = Number.POSITIVE_INFINITY;
  /** The latest time that another program has filled the disk, and the capacity that it left. */
  #filled = { untilMs: Number.NEGATIVE_INFINITY, capacityBytes: 0 };
  /** Failed syncs leave pages in memory that look clean and are not on the disk. */
  #mayHaveFalsePages = false;
  readonly #process: SimProcess;
  readonly #random: SeededRandom;
  /** No sync ends before. */
  #stalledUntilMs = 0;
  #lastEndMs = 0;
  /** End of the latest sync that a fault has delayed. */
  #slowUntilMs = Number.NEGATIVE_INFINITY;

  constructor(process: SimProcess) {
    super();
    this.syncMode = "step";
    this.#process = process;
    this.#random = process.world.random(`disk ${process.name}`);
  }

  /** Lets another program take all but `freeBytes` for a while. */
  fill(freeBytes: number, durationMs: number): void {
    const { world } = this.#process;
    this.capacityBytes = Math.min(this.sizeBytes, this.usedBytes() + freeBytes);
    this.#filled = { untilMs: world.nowMs + durationMs, capacityBytes: this.capacityBytes };
    world.after(durationMs, () => {
      this.capacityBytes = this.sizeBytes;
    });
  }

  /** Returns the least capacity that a member may still assume. Its peers keep its report for ten seconds. */
  recentCapacityBytes(): number {
    const { untilMs, capacityBytes } = this.#filled;
    return this.#process.world.nowMs < untilMs + 12_000 ? capacityBytes : this.sizeBytes;
  }

  /** Returns whether the disk has been slow, stalled or filled by another program since that time. */
  wasFaulty(sinceMs: number): boolean {
    return Math.max(this.#slowUntilMs, this.#filled.untilMs) >= sinceMs;
  }

  stall(durationMs: number): void {
    this.#stalledUntilMs = this.#process.world.nowMs + durationMs;
  }

  override inject(fault: Fault): void {
    if (fault.operation === "sync" && fault.effect.kind === "fail") this.#mayHaveFalsePages = true;
    super.inject(fault);
  }

  override crash(seed: number): void {
    this.#mayHaveFalsePages = false;
    super.crash(seed);
  }

  /**
   * A program that starts again on pages of a failed sync cannot know that they are not on the disk: no one can hold
   * anything then. So the machine goes down with the process.
   */
  override kill(): void {
    if (this.#mayHaveFalsePages) this.crash(this.#random.below(2 ** 31));
    else super.kill();
  }

  /** A power failure also ends the process if it happens in an async function, which only rejects its promise. */
  override after(): void {
    try {
      super.after();
    } catch (error) {
      this.#process.soon(() => {
        throw error;
      });
      throw error;
    }
  }

  override open(path, options) {
    const file = super.open(path, options);
    const syncNow = file.syncNow.bind(file);
    file.syncNow = () => {
      syncNow();
      this.blockingSyncs.push(path);
    };
    return file;
  }

  /** A slow sync on the member's only thread stops the process for as long. */
  override syncDirectory(path: string): void {
    super.syncDirectory(path);
    this.blockingSyncs.push(path);
    if (this.slowSyncMs === 0) return;
    this.#process.world.note(`${this.#process.name} waits for a sync of ${path}`);
    this.#process.pause();
    this.#process.world.after(this.slowSyncMs, () => this.#process.resume());
  }

  override syncDirectoryInBackground(path: string, done): void {
    this.startInBackground(() => done(attempt(() => super.syncDirectory(path))));
  }

  override startInBackground(complete: () => void): void {
    super.startInBackground(complete);
    const { world } = this.#process;
    const draw = this.#random.next();
    const tookMs = 0.1 + draw * this.syncMsMax + (0.9 + 0.2 * draw) * this.slowSyncMs;
    // One after the other: `step` completes the oldest.
    this.#lastEndMs = Math.max(world.nowMs + tookMs, this.#stalledUntilMs, this.#lastEndMs);
    if (this.slowSyncMs > 0 || this.#stalledUntilMs > world.nowMs)
      this.#slowUntilMs = this.#lastEndMs;
    world.post(this.#process, this.#lastEndMs - world.nowMs, "disk", () => this.step());
  }
}
