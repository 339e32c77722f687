/**
 * Keeps a start from replacing a running owner that acknowledges writes before they are archived. The start asks for a
 * sign of life with the marker of a standby, to which such an owner responds even without clients.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { pause } from "../../io/index.ts";
import { successorOf } from "../catalog/current-timeline.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { ArchiveProblem } from "../format/archive-problem.ts";
import { WriterState } from "../format/log-object.ts";
import { standbyName } from "../format/names.ts";
import { hasMemberChanges } from "../timeline/log-files.ts";
import { endOfTimeline, type Position } from "../timeline/timeline-end.ts";
import { STANDBY_CHECK_MS } from "./standby.ts";

/** Time without a log object after which an owner that was asked counts as gone. */
const SILENCE_MS = 1.5 * STANDBY_CHECK_MS;
/** Time that a running owner gets to stop, because a platform may start its replacement first. */
const OVERLAP_MS = 30_000;
const POLL_MS = 1000;

export class OwnerCheck {
  readonly #archive: ArchiveFiles;
  readonly #onWait: () => void;
  readonly #isForDirectory: boolean;
  /** Number of the latest log object after which the owner was found to be gone. */
  #clearedNumber = -1;

  /** `isForDirectory` is set for a directory of `open`, whose owner must keep its archive through a restart. */
  constructor(archive: ArchiveFiles, onWait: () => void, isForDirectory = false) {
    this.#isForDirectory = isForDirectory;
    this.#archive = archive;
    this.#onWait = onWait;
  }

  /**
   * Waits until a takeover after `known` would end no owner with unarchived writes, and throws ArchiveProblem if that
   * owner keeps running. Call it for each attempt of a takeover, which fails if the owner responds in the meantime.
   */
  async awaitEnd(known: Position): Promise<void> {
    if (!this.#mayHaveOwner(known) || known.number <= this.#clearedNumber) return;
    const archive = this.#archive;
    const { clock, store } = archive;
    const untilMs = clock.monotonicMs() + OVERLAP_MS;
    this.#onWait();
    let end = await endOfTimeline(archive, known.timeline);
    for (let responseCount = 0; this.#mayHaveOwner(end); responseCount++) {
      // One object proves nothing, because the last upload of a dead owner may arrive late.
      if (responseCount >= 2 && clock.monotonicMs() >= untilMs) {
        const advice = this.#isForDirectory
          ? "To replace its machine, stop its programs first. Any other store needs an archive of its own"
          : "To replace that member, stop it first, or give it --archive-sync. To run a copy of " +
            "the cluster, use cairn util restore and another archive location";
        throw new ArchiveProblem(
          `a running member is writing to ${store.url}, and a takeover would lose its latest writes. ${advice}`,
        );
      }
      const later = await this.#ask(end);
      if (later === null) break;
      end = later;
    }
    // An owner with peers does not respond, and one member must not replace several.
    if (end.number > known.number && (await hasMemberChanges(archive, known))) {
      throw new ArchiveProblem("the cluster's membership changed during this member's start");
    }
    this.#clearedNumber = end.number;
  }

  #mayHaveOwner(end: Position): boolean {
    const isRecent = this.#archive.clock.wallMs() - (end.wallMs ?? 0) < SILENCE_MS;
    return mayHaveUnarchivedWrites(end) || (this.#isForDirectory && isRecent);
  }

  /** Asks the owner for a log object after `end`. Returns the new end, or null if the owner stays silent. */
  async #ask({ timeline, epoch, number }: Position): Promise<Position | null> {
    const { clock, store } = this.#archive;
    await store.create(standbyName(timeline, epoch), EMPTY_BYTES);
    const untilMs = clock.monotonicMs() + SILENCE_MS;
    for (let isLast = false; !isLast;) {
      await pause(clock, POLL_MS);
      // The silence ends when the request is sent, because this process may be paused before the response.
      isLast = clock.monotonicMs() >= untilMs;
      const end = await endOfTimeline(this.#archive, timeline);
      if (end.number > number) return end;
    }
    return null;
  }
}

function mayHaveUnarchivedWrites(end: Position): boolean {
  return end.state === WriterState.running && !end.isComplete && successorOf(end) === "";
}
