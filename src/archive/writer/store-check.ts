/** Tests the store's conditional writes in the background while a member archives, because a bucket can be changed. */
import { isArchiveError } from "../format/archive-problem.ts";
import type { ArchiverOptions } from "./archiver-options.ts";

/** Delay of the first test, which must not compete with the first requests of a cold start. */
const FIRST_MS = 1000;
const INTERVAL_MS = 300_000;
const RETRY_MS = 30_000;

type StoreCheckOptions = Pick<ArchiverOptions, "archive" | "clock" | "logger">;

export class StoreCheck {
  readonly #options: StoreCheckOptions;
  /** Null before the first poll, and Infinity while a test is running. */
  #dueMs: number | null = null;
  #knownDefect: string | null = null;
  #logged: string | null = null;

  constructor(options: StoreCheckOptions) {
    this.#options = options;
  }

  poll(): void {
    const { archive, clock } = this.#options;
    this.#dueMs ??= clock.monotonicMs() + FIRST_MS;
    const knownDefect = archive.store.knownDefect?.() ?? null;
    const hasChanged = knownDefect !== this.#knownDefect && Number.isFinite(this.#dueMs);
    if (!hasChanged && clock.monotonicMs() < this.#dueMs) return;
    this.#knownDefect = knownDefect;
    void this.#test();
  }

  async #test(): Promise<void> {
    const { archive, clock, logger } = this.#options;
    this.#dueMs = Number.POSITIVE_INFINITY;
    try {
      await archive.prepare();
      await archive.testAtomicity();
      this.#dueMs = clock.monotonicMs() + INTERVAL_MS;
    } catch (error) {
      // The archiver reports an outage.
      if (!isArchiveError(error)) throw error;
      this.#dueMs = clock.monotonicMs() + RETRY_MS;
    }
    const defect = archive.conditions.defect();
    if (defect !== null && defect !== this.#logged) {
      logger.error("the archive's store is not safe", { error: defect });
    }
    this.#logged = defect;
  }
}

/** Returns whether a backup must not be written. A member whose archive is its only copy has no choice. */
export function isSuspended({ archive, archiveIsOnlyCopy }: ArchiverOptions): boolean {
  return archive.conditions.areIgnored && !archiveIsOnlyCopy;
}
