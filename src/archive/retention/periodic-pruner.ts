/** Applies the retention of a running member at intervals, and pauses after a jump of its clock. */
import type { Clock, Logger } from "../../io/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { CLOCK_SKEW_MS_MAX } from "../timeline/clock-steps.ts";
import { currentInstant, type Instant } from "../timeline/ownership.ts";
import { basesOf, Pruner } from "./pruning.ts";
import { removeRedundant } from "./removal.ts";
import { cautiousCutoff, crowded } from "./retention.ts";

/** Maximum time between two runs, each of which reads all manifests. */
const PRUNE_MS_MAX = 3_600_000;

export interface PrunerDeps {
  readonly archive: ArchiveFiles;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Time for which the archive must reach back; 0 keeps everything. */
  readonly retentionMs: number;
}

export class PeriodicPruner {
  readonly #deps: PrunerDeps;
  readonly #onCorruption: (reason: string) => void;
  #prunedMs = Number.NEGATIVE_INFINITY;
  /** Start of this process, or the latest jump of its wall clock. */
  #steadySince: Instant;

  /** `onCorruption` is called if the latest base is corrupt. */
  constructor(deps: PrunerDeps, onCorruption: (reason: string) => void) {
    this.#onCorruption = onCorruption;
    this.#deps = deps;
    this.#steadySince = currentInstant(deps.clock);
  }

  async pruneIfDue(timeline: string): Promise<void> {
    const { archive, clock, logger, retentionMs } = this.#deps;
    const now = currentInstant(clock);
    const intervalMs = Math.min(PRUNE_MS_MAX, retentionMs / 100 || PRUNE_MS_MAX);
    if (now.monotonicMs - this.#prunedMs < intervalMs) return;
    this.#prunedMs = now.monotonicMs;
    const uptimeMs = now.monotonicMs - this.#steadySince.monotonicMs;
    const jumpMs = now.wallMs - this.#steadySince.wallMs - uptimeMs;
    if (Math.abs(jumpMs) > CLOCK_SKEW_MS_MAX) {
      this.#steadySince = now;
      logger.warn("the clock has jumped; pausing the removal of expired archive objects", {
        "jump-ms": Math.round(jumpMs),
      });
      return;
    }
    const listing = await archive.listing(timeline);
    const bases = await basesOf(archive, timeline, listing);
    let count = 0;
    for (const redundancy of crowded(listing, bases, now.wallMs)) {
      const removed = await removeRedundant(archive, timeline, listing, redundancy);
      if (typeof removed === "number") count += removed;
      else
        logger.warn("keeping redundant bases, because an older object is corrupt", {
          error: removed,
        });
    }
    if (retentionMs > 0) {
      // The timestamps of a directory may come from this machine's clock, too.
      const timesMs = bases.map(({ mark }) => mark.wallMs);
      const cutoffMs = archive.store.url.startsWith("file:")
        ? cautiousCutoff(timesMs, now.wallMs, uptimeMs, retentionMs)
        : now.wallMs - retentionMs;
      const pruner = new Pruner(archive, cutoffMs, retentionMs, (error, latestOf) => {
        logger.warn("keeping expired archive objects, because a newer object is corrupt", {
          error,
        });
        if (latestOf === timeline) this.#onCorruption(error);
      });
      count += (await pruner.trim(timeline)) + (await pruner.pruneOthers(timeline));
      count += await pruner.pruneImages();
      if (Math.abs(pruner.skewMs) > CLOCK_SKEW_MS_MAX) {
        logger.warn(
          "the local clock differs from the object store's; " +
            "objects are kept until they have expired by both clocks",
          {
            "skew-ms": Math.round(pruner.skewMs),
          },
        );
      }
    }
    if (count > 0) logger.info(`removed ${count} outdated objects`, { timeline });
  }
}
