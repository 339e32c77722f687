/**
 * Finds out whether this member could write the archive if it became the leader. It repeats a leader's first requests,
 * which change nothing in an existing archive.
 */
import type { ArchiveAccess } from "../../api/index.ts";
import { type Logger, pause } from "../../io/index.ts";
import { readCurrent } from "../catalog/current-timeline.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { isArchiveError, MissingKey, UnsuitableStore } from "../format/archive-problem.ts";
import type { EncryptedStore } from "../format/encrypted-store.ts";

/** Average interval between checks, because any client can request one. */
const INTERVAL_MS = 2000;
/** Number of checks that may come sooner, so that a repeated `doctor` need not wait. */
const BURST = 5;
/** Shorter than the time for which `doctor` waits for a member's page. */
const TIMEOUT_MS = 8000;

export class AccessCheck {
  result: ArchiveAccess = "unknown";
  readonly #archive: ArchiveFiles;
  readonly #keys: Pick<EncryptedStore, "reloadKeys">;
  readonly #logger: Logger;
  #checkedMs = Number.NEGATIVE_INFINITY;
  /** Time before which the next check sends no request. */
  #allowedMs = Number.NEGATIVE_INFINITY;
  /** Null unless the requests of a check are still running, which they can be after its timeout. */
  #running: Promise<void> | null = null;

  constructor(archive: ArchiveFiles, keys: Pick<EncryptedStore, "reloadKeys">, logger: Logger) {
    this.#archive = archive;
    this.#keys = keys;
    this.#logger = logger;
  }

  /** Updates the result, unless it is younger than `ageMsMax`. A bad result expires sooner. */
  async refresh(ageMsMax: number): Promise<void> {
    const ageMs = this.#archive.clock.monotonicMs() - this.#checkedMs;
    const lasting = this.#archive.conditions.defect() === null ? "ok" : "not-atomic";
    if (ageMs < (this.result === lasting ? ageMsMax : Math.min(ageMsMax, INTERVAL_MS))) return;
    this.#running ??= new Promise((resolve, reject) => {
      const { clock } = this.#archive;
      const timer = clock.setTimer(TIMEOUT_MS, () => {
        this.result = "timeout";
        resolve();
      });
      timer.unref?.();
      this.#check().then((result) => {
        timer.cancel();
        this.result = result;
        this.#checkedMs = clock.monotonicMs();
        this.#running = null;
        resolve();
      }, reject);
    });
    await this.#running;
  }

  async #check(): Promise<ArchiveAccess> {
    const archive = this.#archive;
    const nowMs = archive.clock.monotonicMs();
    const waitMs = this.#allowedMs - nowMs;
    this.#allowedMs = Math.max(this.#allowedMs, nowMs - BURST * INTERVAL_MS) + INTERVAL_MS;
    if (waitMs > 0) await pause(archive.clock, waitMs);
    let failure: ArchiveAccess = "unreadable";
    try {
      const hasKeySource = await this.#keys.reloadKeys();
      if (!(await archive.isPrepared())) return "empty";
      await readCurrent(archive);
      failure = "unwritable";
      await archive.prepare();
      if (!hasKeySource) return "missing-key-source";
      return archive.conditions.defect() === null ? "ok" : "not-atomic";
    } catch (error) {
      if (!isArchiveError(error)) throw error;
      this.#logger.warn("this member cannot use the archive", { error: error.message });
      if (error instanceof UnsuitableStore) {
        return archive.conditions.areIgnored ? "ignores-conditions" : "unreadable";
      }
      return error instanceof MissingKey ? "missing-key" : failure;
    }
  }
}
