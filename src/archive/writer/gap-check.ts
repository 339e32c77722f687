/** Finds gaps before the latest base for `doctor`. An audit does not see them, because it lists only the recent log. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { isArchiveError } from "../format/archive-problem.ts";
import { coverageOf } from "../timeline/coverage.ts";

const KEPT_MS_MIN = 60_000;
/** A result is kept this many times as long as its listing took, because a large archive takes many requests. */
const KEPT_FACTOR = 100;

export class GapCheck {
  /** Time since which everything can be restored again; null if no gap is known. */
  gapEndMs: number | null = null;
  readonly #archive: ArchiveFiles;
  readonly #onLatestLost: () => void;
  #dueMs = Number.NEGATIVE_INFINITY;

  /** `onLatestLost` is called if no range reaches the end of the log. */
  constructor(archive: ArchiveFiles, onLatestLost: () => void) {
    this.#archive = archive;
    this.#onLatestLost = onLatestLost;
  }

  /** Updates the result, unless it is recent or another check is running. */
  async refresh(timeline: string): Promise<void> {
    const { clock } = this.#archive;
    const startMs = clock.monotonicMs();
    if (startMs < this.#dueMs) return;
    this.#dueMs = Number.POSITIVE_INFINITY;
    let keptMs = KEPT_MS_MIN;
    try {
      const { ranges, hasGap } = await coverageOf(this.#archive, timeline);
      const latest = ranges.at(-1);
      const hasLoss = hasGap || ranges.length > 1;
      this.gapEndMs = hasLoss && latest?.to === null ? latest.from.wallMs : null;
      if (latest?.to !== null) this.#onLatestLost();
      keptMs = Math.max(keptMs, KEPT_FACTOR * (clock.monotonicMs() - startMs));
    } catch (error) {
      // The audit and the access check report a store that fails.
      if (!isArchiveError(error)) throw error;
    } finally {
      this.#dueMs = clock.monotonicMs() + keptMs;
    }
  }

  /** Makes the next `refresh` list the archive again. */
  expire(): void {
    if (Number.isFinite(this.#dueMs)) this.#dueMs = Number.NEGATIVE_INFINITY;
  }
}
