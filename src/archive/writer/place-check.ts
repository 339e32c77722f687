/**
 * Finds out whether this member sees the archive that the leader writes. Members with directories that they do not
 * share would each have a part of the history, and none of them all of it.
 */
import { bytesToHex, EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { type Clock, type Logger, ObjectStoreError, type Timer } from "../../io/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { ArchiveProblem } from "../format/archive-problem.ts";
import { digestOf } from "../format/envelope.ts";
import { timelineObject } from "../format/names.ts";

export interface PlaceParts {
  readonly archive: ArchiveFiles;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the timeline that this member writes, or "". */
  readonly timeline: () => string;
  /** Returns what `answer` gives on the leader; null if there is no other leader. */
  readonly askLeader: () => Promise<Uint8Array | null>;
}

/** Directories on a network may show new files this much later. */
const RETRY_MS = 60_000;
const LOOK_MS = 600_000;
const ANSWER = /^([0-9a-f]{16}-\d{4,15}) ([0-9a-f]{64})$/;

export class PlaceCheck {
  /** Whether the leader writes elsewhere. */
  isApart = false;
  readonly #parts: PlaceParts;
  #misses = 0;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(parts: PlaceParts) {
    this.#parts = parts;
  }

  start(): void {
    this.#lookIn(RETRY_MS);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #lookIn(delayMs: number): void {
    if (!this.#isStopped)
      this.#timer = this.#parts.clock.setTimer(delayMs, () => void this.#look());
  }

  /** Names the timeline that this member writes, with the hash of its first object. Empty if there is none. */
  async answer(): Promise<Uint8Array> {
    const timeline = this.#parts.timeline();
    const hash = timeline === "" ? null : await this.#hashOf(timeline);
    return hash === null ? EMPTY_BYTES : utf8(`${timeline} ${hash}`);
  }

  async #look(): Promise<void> {
    const { logger, archive, askLeader } = this.#parts;
    const [, timeline, hash] = ANSWER.exec(utf8Text((await askLeader()) ?? EMPTY_BYTES)) ?? [];
    const found = timeline === undefined ? hash : await this.#hashOf(timeline);
    if (found === null) {
      this.#lookIn(RETRY_MS);
      return;
    }
    this.#misses = found === hash ? 0 : this.#misses + 1;
    const isApart = this.#misses > 1;
    if (isApart && !this.isApart) {
      logger.error(
        "the leader writes to a different archive; all members must use the same archive location",
        {
          archive: archive.store.url,
          timeline,
        },
      );
    }
    this.isApart = isApart;
    this.#lookIn(this.#misses === 1 ? RETRY_MS : LOOK_MS);
  }

  /** Returns null if the store does not answer. */
  async #hashOf(timeline: string): Promise<string | null> {
    const { store, tools } = this.#parts.archive;
    try {
      const bytes = await store.read(timelineObject(timeline));
      return bytes === null ? "missing" : bytesToHex(digestOf(tools, bytes));
    } catch (error) {
      if (error instanceof ObjectStoreError || error instanceof ArchiveProblem) return null;
      throw error;
    }
  }
}
