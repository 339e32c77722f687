/** Decides when a member that was refused disk space starts again. */
import { backoffDelayMs } from "../../base/backoff-delay.ts";
import { parentDirectory } from "../../base/directory-path.ts";
import {
  attempt,
  type Clock,
  type Disk,
  type DiskError,
  isNoSpace,
  leastFreeBytes,
  pause,
} from "../../io/index.ts";

const POLL_MS = 500;
/** Longest delay between two starts while the disk takes a trial write, but not what the member needs. */
const DELAY_MS_MAX = 30_000;
/** The ports are closed during each start, so consecutive probes must not all meet one. */
const DELAY_MS_MIN = 4000;
const TRIAL_BYTES = 256 * 1024;
const TRIAL_FILE = "space-trial.tmp";

export class SpaceWait {
  readonly #clock: Clock;
  readonly #disk: Disk;
  /** Number of consecutive starts that have soon run out of space again. */
  #failures = 0;
  #startedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, disk: Disk) {
    this.#clock = clock;
    this.#disk = disk;
  }

  /** Resolves when another start is worth trying, or when `signal` aborts. */
  async wait(cause: DiskError, signal: AbortSignal): Promise<void> {
    const clock = this.#clock;
    this.#failures = clock.monotonicMs() - this.#startedMs < DELAY_MS_MAX ? this.#failures + 1 : 0;
    await pause(clock, POLL_MS, signal);
    // The first start needs no trial, because it frees pinned pages and temporary files.
    if (this.#failures > 0) await this.#awaitTrial(this.#directoryOf(cause.path), signal);
    this.#startedMs = clock.monotonicMs();
  }

  async #awaitTrial(directory: string, signal: AbortSignal): Promise<void> {
    const clock = this.#clock;
    const freeBytes = (): number => leastFreeBytes(this.#disk, [directory]) ?? 0;
    const improvedBytes = 2 * freeBytes() + TRIAL_BYTES;
    const dueMs =
      clock.monotonicMs() + backoffDelayMs(this.#failures - 1, DELAY_MS_MIN, DELAY_MS_MAX);
    while (!signal.aborted) {
      const isDue = clock.monotonicMs() >= dueMs || freeBytes() >= improvedBytes;
      if (isDue && (await this.#takesWrite(`${directory}/${TRIAL_FILE}`))) return;
      await pause(clock, POLL_MS, signal);
    }
  }

  /** Returns the nearest directory that exists. */
  #directoryOf(path: string): string {
    const parent = parentDirectory(path);
    return this.#disk.isDirectory(path) || parent === path ? path : this.#directoryOf(parent);
  }

  /** Errors other than a lack of space are left to the start, which reports them. */
  async #takesWrite(path: string): Promise<boolean> {
    try {
      const file = this.#disk.open(path, { create: true });
      try {
        this.#disk.remove(path);
        file.writeAt(new Uint8Array(TRIAL_BYTES).fill(1), 0, TRIAL_BYTES, 0);
        return !isNoSpace(await new Promise((resolve) => file.sync(resolve)));
      } finally {
        attempt(() => file.close());
      }
    } catch (error) {
      return !isNoSpace(error);
    }
  }
}
