/** Shrinks the database file in steps while the member serves. */
import type { MemberInstruments } from "../../api/index.ts";
import type { Database } from "../../database/index.ts";
import type { Background, Clock, Logger } from "../../io/index.ts";
import { runCommittingTask } from "../background/committing-task.ts";
import type { DatabaseCommitter } from "../background/database-committer.ts";
import { sizeFields } from "./size-fields.ts";

export interface DefragmenterParts {
  readonly database: Database;
  readonly background: Background;
  readonly committer: DatabaseCommitter;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly instruments: MemberInstruments;
  /** Releases the log that the smaller database makes unnecessary. */
  readonly shrinkLog?: (done: () => void) => void;
  /** Called with the number of bytes by which the file has shrunk. */
  readonly onShrunk?: (bytes: number) => void;
}

/** `reclaim` leaves free space alone if it is below this size or this fraction of the file. */
const FREE_BYTES_MIN = 1024 * 1024;
const FREE_PART_MIN = 1 / 64;

export class Defragmenter {
  readonly #parts: DefragmenterParts;
  /** Callers that wait for the running defragmentation. */
  readonly #waiting: (() => void)[] = [];

  constructor(parts: DefragmenterParts) {
    this.#parts = parts;
  }

  /** Like `run`, but stops early if `mustYield` returns true while no other caller waits. */
  runUnless(mustYield: () => boolean, done: (isComplete: boolean) => void): void {
    let isComplete = true;
    this.run(
      () => done(isComplete),
      () => {
        isComplete = this.#waiting.length > 1 || !mustYield();
        return isComplete;
      },
    );
  }

  /** Starts a defragmentation, or joins the running one, and calls `done` when it has finished. */
  run(done: () => void, mayContinue: () => boolean = () => true): void {
    if (this.#waiting.push(done) > 1) return;
    const { database, background, committer, logger, clock, instruments } = this.#parts;
    const startMs = clock.monotonicMs();
    const before = database.sizeBytes();
    const inUseBefore = database.inUseBytes();
    logger.info("starting defragment", sizeFields(database));
    logger.info("defragmenting", { path: database.path, ...sizeFields(database) });
    instruments.defragsInFlight.add(1);
    const defragmentation = database.beginDefragmentation();
    runCommittingTask(
      background,
      committer,
      () => (mayContinue() ? defragmentation.step() : "done"),
      () => {
        const tookMs = clock.monotonicMs() - startMs;
        instruments.defragsInFlight.add(-1);
        instruments.backendDefragSeconds.observe(tookMs / 1000);
        logger.info("finished defragmenting directory", {
          path: database.path,
          "current-db-size-bytes-diff": database.sizeBytes() - before,
          "current-db-size-in-use-bytes-diff": database.inUseBytes() - inUseBefore,
          ...sizeFields(database),
          took: `${tookMs.toFixed(3)}ms`,
        });
        logger.info("finished defragment");
        this.#parts.onShrunk?.(before - database.sizeBytes());
        const waiting = this.#waiting.splice(0);
        const { shrinkLog = (shrunk) => shrunk() } = this.#parts;
        shrinkLog(() => {
          for (const caller of waiting) caller();
        });
      },
    );
  }

  /**
   * Defragments the file if a notable part of it is free. A member with --in-memory calls this after
   * each compaction, because its free pages take up memory.
   */
  reclaim(): void {
    const { database, committer } = this.#parts;
    // A running defragmentation aims at the size from before the compaction.
    if (this.#waiting.length > 0) {
      this.run(() => this.reclaim());
      return;
    }
    committer.commit(() => {
      const sizeBytes = database.sizeBytes();
      const freeBytes = sizeBytes - database.inUseBytes();
      if (freeBytes >= Math.max(FREE_BYTES_MIN, sizeBytes * FREE_PART_MIN)) this.run(() => {});
    });
  }
}
