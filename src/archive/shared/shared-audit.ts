/**
 * Merges a shared log, writes its bases and applies the retention. A program may be frozen or killed at any point of an
 * audit, so the cheapest work comes first, and the next audit needs nothing but the listing.
 */
import type { Logger } from "../../io/index.ts";
import { markCurrent, readCurrent } from "../catalog/current-timeline.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { ArchiveProblem, MissingObject } from "../format/archive-problem.ts";
import type { BufferSizes } from "../format/buffer-sizes.ts";
import type { Listing, LogFile } from "../format/names.ts";
import { firstKeptNumber } from "../retention/freed-names.ts";
import { PeriodicPruner } from "../retention/periodic-pruner.ts";
import { oneByOne, removeInOrder } from "../retention/removal.ts";
import { wholeBase } from "../timeline/find-moment.ts";
import { findMissing } from "../timeline/restorability.ts";
import type { Position } from "../timeline/timeline-end.ts";
import { type BaseSource, BaseWriter, isBaseDue } from "../writer/base-writer.ts";
import { LogMerger } from "../writer/log-merger.ts";

/** Age of a part without a manifest up to which its upload is probably still running. */
const UPLOADING_MS = 60_000;
/** Age at which such a part is removed. Its writer gives up after half of this time. */
const ABANDONED_MS = 3_600_000;
const PROBE_INTERVAL_MS = 300_000;

export interface AuditParts {
  /** Its clock must show the store's time. */
  readonly archive: ArchiveFiles;
  readonly source: BaseSource;
  readonly logger: Logger;
  readonly sizes: BufferSizes;
  readonly retentionMs: number;
  /** Describes an object that the download found corrupt. */
  readonly corruption: string | undefined;
}

export class SharedAudit {
  readonly bases: BaseWriter;
  readonly #parts: AuditParts;
  readonly #pruner: PeriodicPruner;
  #isCorrupt: boolean;
  #probedMs = 0;

  constructor(parts: AuditParts) {
    const { archive, source, sizes } = parts;
    this.#parts = parts;
    this.#isCorrupt = parts.corruption !== undefined;
    this.bases = new BaseWriter(archive, source, archive.clock, sizes);
    this.#pruner = new PeriodicPruner({ ...parts, clock: archive.clock }, this.#onCorruption);
  }

  readonly #onCorruption = (error: string): void => {
    this.#isCorrupt = true;
    this.#parts.logger.error("objects of the archive are missing or corrupt", { error });
  };

  /** Returns the errors of the steps that have failed. */
  async run(end: Position): Promise<unknown[]> {
    const { archive } = this.#parts;
    const { timeline } = end;
    const listing = await archive.listing(timeline);
    const base = await wholeBase(archive, timeline, listing.bases.toReversed());
    const after = base?.logNumber ?? 0;
    const missing = base && findMissing(listing, base, end.number);
    if (missing !== null) this.#onCorruption(missing);
    const nowMs = archive.clock.wallMs();
    const loose = listing.parts.filter((part) =>
      listing.bases.every((b) => b.index !== part.index),
    );
    const abandoned = loose.filter(({ modifiedMs }) => modifiedMs < nowMs - ABANDONED_MS);
    const needsBase =
      !loose.some(({ modifiedMs }) => modifiedMs > nowMs - UPLOADING_MS) &&
      end.last.index > (base?.mark.index ?? 0) &&
      (this.#isCorrupt || isBaseDue(listing, base, end.last.index, nowMs));
    const removable = withLogsBefore(listing, firstKeptNumber(listing, nowMs));
    const merged = this.#merge(timeline, withLogsBefore(listing, end.number + 1), after);
    const outcomes = await Promise.allSettled([
      merged.finally(() => needsBase && this.#writeBase(end, nowMs)),
      this.#pruner.removeMerged(timeline, removable, after),
      this.#pruner.pruneIfDue(timeline),
      removeInOrder(archive, oneByOne(abandoned), () => {}),
      readCurrent(archive).then((found) => found !== null || markCurrent(archive, null, timeline)),
      this.#probe(nowMs),
    ]);
    return outcomes.flatMap((each) => (each.status === "rejected" ? [each.reason] : []));
  }

  async #merge(timeline: string, listing: Listing, after: number): Promise<void> {
    const { archive, sizes } = this.#parts;
    // A name is only freed once its object is merged. If none of them is by now, the originals were read.
    const checkOriginals = async (files: readonly LogFile[]): Promise<void> => {
      const { merged } = await archive.listing(timeline, "merged");
      const isMerged = ({ first, last }: LogFile): boolean =>
        first === last && merged.some((file) => file.first <= first && first <= file.last);
      if (files.some(isMerged)) throw new MissingObject("another program has merged the log");
    };
    const merger = new LogMerger(archive, sizes.mergedBytes, this.#onCorruption, checkOriginals);
    merger.refresh(timeline, listing, after);
    try {
      await merger.merge(2);
    } catch (error) {
      if (!(error instanceof MissingObject)) throw error;
    }
  }

  async #writeBase(end: Position, startMs: number): Promise<void> {
    const { clock } = this.#parts.archive;
    const beforeManifest = async (): Promise<void> => {
      if (clock.wallMs() - startMs < ABANDONED_MS / 2) return;
      throw new ArchiveProblem("the upload of the database was interrupted for too long");
    };
    if (await this.bases.write(end, { beforeManifest })) this.#isCorrupt = false;
  }

  async #probe(nowMs: number): Promise<void> {
    const { archive } = this.#parts;
    if (nowMs - this.#probedMs < PROBE_INTERVAL_MS) return;
    this.#probedMs = nowMs;
    await Promise.all([archive.prepare(), archive.testAtomicity()]);
  }
}

function withLogsBefore(listing: Listing, number: number): Listing {
  return { ...listing, logs: listing.logs.filter(({ first }) => first < number) };
}
