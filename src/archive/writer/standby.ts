/**
 * Lets an instance that was replaced find out whether it should take over again. Such a standby asks its successor for
 * a sign of life by creating a marker. An owner that has clients responds with a log object, so two instances that both
 * have clients do not alternate. Neither of them sends a request to the store for this while it has no clients.
 *
 * Only availability depends on this, because the standby returns by an ordinary takeover, which fences its successor.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { successorOf } from "../catalog/current-timeline.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { WriterState } from "../format/log-object.ts";
import { standbyName } from "../format/names.ts";
import { endOfTimeline, type Position } from "../timeline/timeline-end.ts";

/** Minimum time between two checks of an owner for the marker of a standby. */
export const STANDBY_CHECK_MS = 10_000;
/** Time without a log object, counted from the creation of the marker, after which a successor counts as gone. */
const SILENCE_MS = 3 * STANDBY_CHECK_MS;

/** Time that a standby leaves to another one that has begun to return. */
const DEFERRAL_MS = 10_000;

type StandbyStep = "wait" | "ask" | "take over";

/** `silentMs` is the time since the standby asked for a log object after this end, or null if it has not asked. */
function planStandby(
  end: Pick<Position, "isComplete" | "state">,
  silentMs: number | null,
): StandbyStep {
  // Without --archive-sync, a successor may be acknowledging writes that a takeover would discard.
  if (!end.isComplete) return "wait";
  if (end.state !== WriterState.running) return "take over";
  if (silentMs === null) return "ask";
  return silentMs >= SILENCE_MS ? "take over" : "wait";
}

/** A time, and the number of the latest log object then. */
interface Observation {
  readonly number: number;
  readonly monotonicMs: number;
}

export class Standby {
  readonly #archive: ArchiveFiles;
  readonly #timeline: string;
  /** When it asked its successor for a sign of life. */
  #asked: Observation | null = null;
  /** When it found that another standby is returning. */
  #deferred: Observation | null = null;

  constructor(archive: ArchiveFiles, timeline: string) {
    this.#archive = archive;
    this.#timeline = timeline;
  }

  /**
   * Returns the reason to take over again, or null. Watches alone never displace a successor that may be running.
   * Throws the errors of the archive.
   */
  async check(hasOnlyWatches = false): Promise<string | null> {
    const { store, clock } = this.#archive;
    // The silence ends when the request is sent, because this process may be paused before the response.
    const sentMs = clock.monotonicMs();
    const end = await endOfTimeline(this.#archive, this.#timeline);
    // An operator has chosen another timeline, and starts its members.
    if (successorOf(end) !== "") return null;
    if (hasOnlyWatches && end.state === WriterState.running) return null;
    const silentMs = this.#asked?.number === end.number ? sentMs - this.#asked.monotonicMs : null;
    const step = planStandby(end, silentMs);
    if (step === "ask") {
      await store.create(standbyName(end.timeline, end.epoch), EMPTY_BYTES);
      this.#asked = { number: end.number, monotonicMs: clock.monotonicMs() };
    }
    if (step !== "take over" || !(await this.#isFirst(end))) return null;
    return end.state === WriterState.running
      ? `its successor has been silent for ${SILENCE_MS / 1000}s`
      : "its successor has stopped";
  }

  /**
   * Of several standbys, the one that creates the marker of the next epoch returns. Otherwise each would replace the
   * one before it, and wait out its lease.
   */
  async #isFirst({ timeline, number }: Position): Promise<boolean> {
    const { store, clock } = this.#archive;
    if (this.#deferred?.number === number) {
      return clock.monotonicMs() - this.#deferred.monotonicMs >= DEFERRAL_MS;
    }
    if (await store.create(standbyName(timeline, number + 1), EMPTY_BYTES)) return true;
    this.#deferred = { number, monotonicMs: clock.monotonicMs() };
    return false;
  }
}

/** If a standby has asked the owner, removes its marker and then calls `writeObject`. Throws the archive's errors. */
export async function respondToStandby(
  { store }: ArchiveFiles,
  { timeline, epoch }: Position,
  writeObject: () => void,
): Promise<void> {
  const name = standbyName(timeline, epoch);
  if ((await store.read(name)) === null) return;
  // The standby creates the marker again only after a new object, and a removal that fails may have taken effect.
  await store.remove(name).finally(writeObject);
}
