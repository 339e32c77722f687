/** Keeps the program that is nearest to the bucket from winning every race. Only fairness depends on this. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { pause } from "../../io/index.ts";
import type { ArchiveFiles, ReadLogObject } from "../format/archive-files.ts";
import { yieldName } from "../format/names.ts";
import type { Position } from "../timeline/timeline-end.ts";

/** A program that has lost every race for this long asks the winners to pause for as long. */
const YIELD_MS = 1000;
const YIELD_CHECK_MS = 250;
/** Time after a lost race for which the log counts as contended. */
const CONTENDED_MS = 3000;
/** Number of objects for which the author of one counts as a rival. */
const RIVAL_OBJECTS = 24;
const ROUND_TRIP_MS_MAX = 300;

export class WriteTurns {
  /** Monotonic time before which this program leaves the log to the others. */
  nextMs = 0;
  readonly #archive: ArchiveFiles;
  /** The other writers, each with the number of its latest object. */
  readonly #rivals = new Map<string, number>();
  #roundTripMs = 30;
  #lostMs = Number.NEGATIVE_INFINITY;
  #losingSinceMs = Number.POSITIVE_INFINITY;
  #checkedMs = 0;
  #hasRequested = false;

  constructor(archive: ArchiveFiles) {
    this.#archive = archive;
  }

  /** Returns whether a write is likely to lose if the end of the log was seen so long ago. */
  isOutdated(ageMs: number): boolean {
    return this.#rivals.size > 0 && ageMs > 2 * this.#roundTripMs;
  }

  noteObject({ instance, number }: ReadLogObject, isOwn: boolean): void {
    if (!isOwn) this.#rivals.set(instance, number);
    for (const [id, last] of this.#rivals) {
      if (last < number - RIVAL_OBJECTS) this.#rivals.delete(id);
    }
    const nowMs = this.#archive.clock.monotonicMs();
    if (!isOwn || nowMs - this.#lostMs > CONTENDED_MS) return;
    const restMs = Math.min(YIELD_MS, this.#rivals.size * 2 * this.#roundTripMs);
    this.nextMs = Math.max(this.nextMs, nowMs + restMs);
  }

  /** Uses the marker by which a takeover asks a busy owner to pause. Throws the errors of the archive. */
  async noteRace({ timeline, epoch }: Position, hasWon: boolean, sentMs: number): Promise<void> {
    const { store, clock } = this.#archive;
    const marker = yieldName(timeline, epoch);
    const nowMs = clock.monotonicMs();
    this.#roundTripMs += (Math.min(ROUND_TRIP_MS_MAX, nowMs - sentMs) - this.#roundTripMs) / 8;
    const isNewStreak = hasWon || nowMs - this.#lostMs > CONTENDED_MS;
    if (isNewStreak) this.#losingSinceMs = Number.POSITIVE_INFINITY;
    if (!hasWon) {
      this.#lostMs = nowMs;
      this.#losingSinceMs = Math.min(this.#losingSinceMs, nowMs);
      if (nowMs - this.#losingSinceMs <= YIELD_MS) return;
      this.#losingSinceMs = nowMs;
      this.#hasRequested = true;
      await store.create(marker, EMPTY_BYTES);
    } else if (this.#hasRequested) {
      this.#hasRequested = false;
      await store.remove(marker);
    } else if (nowMs - this.#checkedMs > YIELD_CHECK_MS) {
      this.#checkedMs = nowMs;
      if ((await store.read(marker)) === null) return;
      this.nextMs = clock.monotonicMs() + YIELD_MS;
      // The marker's author may have died.
      await pause(clock, YIELD_MS);
      await store.remove(marker);
    }
  }
}
