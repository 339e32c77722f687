/**
 * Scrubs the database file in the background: it verifies every page, so that corruption of data
 * that nobody reads is found while other copies still exist. Pages without a checksum, which etcd or
 * an earlier release wrote, are rewritten with one. Each pass begins with the write-ahead log.
 *
 * After each step the scrubber rests for a multiple of the step's cost. That cost includes waits for
 * the disk, so the scrub slows down on a slow or busy disk.
 */
import type { ScrubStatistics } from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import type { Database, Scrub } from "../../database/index.ts";
import {
  type Background,
  type Clock,
  type Disk,
  type Logger,
  type Timer,
  whenResponsive,
} from "../../io/index.ts";
import type { LogFinding, WriteAheadLog } from "../../wal/index.ts";
import type { DatabaseCommitter } from "../background/database-committer.ts";

const START_DELAY_MS = 1000;
/** Rest for each unit of the budget: verifying takes about 1 % of the time, rewriting 10 %. */
const VERIFY_REST_MS = 0.1;
const REWRITE_REST_MS = 0.01;
const REST_MS_MAX = 1000;

export interface ScrubberParts {
  readonly database: Pick<Database, "beginScrub" | "hasManyChangedPages" | "verifyMeta">;
  readonly wal: Pick<WriteAheadLog, "scrub" | "leaveSegment" | "latestSegmentPath">;
  readonly disk: Disk;
  readonly databasePath: string;
  readonly committer: Pick<DatabaseCommitter, "commit" | "onApplied">;
  readonly background: Background;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Time between the end of a pass and the start of the next one; 0 for no scrub. */
  readonly intervalMs: number;
}

export class Scrubber implements ScrubStatistics {
  verifiedPages = 0;
  rewrittenPages = 0;
  passes = 0;
  finishedSeconds = 0;
  /** Number of passes that had to write a meta page again. */
  metaRepairs = 0;
  readonly #parts: ScrubberParts;
  /** Null between passes, and "done" while a pass reads the database. */
  #logPass: Steps<LogFinding[]> | "done" | null = null;
  #logFindings: readonly LogFinding[] = [];
  #pass: Scrub | null = null;
  #startMs = 0;
  #timer: Timer | null = null;
  #stopped = false;

  constructor(parts: ScrubberParts) {
    this.#parts = parts;
  }

  get corruptLogSegments(): number {
    return this.#logFindings.length;
  }

  start(): void {
    if (this.#parts.intervalMs > 0) this.#continueAfter(START_DELAY_MS);
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #continueAfter(delayMs: number): void {
    if (this.#stopped) return;
    const { clock, background, disk, databasePath, wal } = this.#parts;
    this.#timer = clock.setTimer(delayMs, () => {
      const path = this.#logPass === "done" ? databasePath : wal.latestSegmentPath;
      whenResponsive(disk, [path], "read", () => background.add(this.#step));
    });
  }

  readonly #step = (): boolean => {
    if (this.#stopped) return false;
    const { database, wal, committer, clock } = this.#parts;
    this.#logPass ??= wal.scrub();
    if (this.#logPass !== "done") {
      this.#scrubLog(this.#logPass);
      return false;
    }
    if (this.#pass === null) this.#startMs = clock.monotonicMs();
    this.#pass ??= database.beginScrub();
    const pass = this.#pass;
    const { verifiedPages, rewrittenPages } = pass;
    const unitsBefore = budget.total;
    const isDone = pass.step();
    const hasRewritten = pass.rewrittenPages > rewrittenPages;
    const units = budget.total - unitsBefore;
    const restMs = Math.min(units * (hasRewritten ? REWRITE_REST_MS : VERIFY_REST_MS), REST_MS_MAX);
    this.verifiedPages += pass.verifiedPages - verifiedPages;
    this.rewrittenPages += pass.rewrittenPages - rewrittenPages;
    if (isDone) this.#finish(pass);
    else if (database.hasManyChangedPages()) committer.commit(() => this.#continueAfter(restMs));
    else {
      if (hasRewritten) committer.onApplied();
      this.#continueAfter(restMs);
    }
    return false;
  };

  #scrubLog(pass: Steps<LogFinding[]>): void {
    const unitsBefore = budget.total;
    const step = pass.next();
    if (step.done) {
      this.#logPass = "done";
      for (const finding of step.value) this.#onCorruptLog(finding);
      this.#logFindings = step.value;
    }
    this.#continueAfter(Math.min((budget.total - unitsBefore) * VERIFY_REST_MS, REST_MS_MAX));
  }

  /** The member has everything in memory, so it can make the segment unnecessary for its next start. */
  #onCorruptLog({ file, offset, reason }: LogFinding): void {
    const { wal, committer, logger } = this.#parts;
    wal.leaveSegment(file, () => {
      if (!this.#stopped) committer.commit();
    });
    if (this.#logFindings.some((known) => known.file === file)) return;
    logger.error("found corruption in the write-ahead log", {
      path: file,
      offset,
      reason,
      "what-to-do":
        "check the disk; the member continues, and removes the file when it trims its log",
    });
  }

  #finish({ verifiedPages, rewrittenPages }: Scrub): void {
    const { database, committer, clock, logger, intervalMs } = this.#parts;
    // An idle member would otherwise keep a file that may not open at its next start.
    if (!database.verifyMeta()) {
      logger.error(
        "the disk lost or corrupted the meta page of the database file; writing it again",
      );
      this.metaRepairs++;
      // A commit writes only one of the two pages.
      committer.commit(() => {
        if (!this.#stopped && !database.verifyMeta()) committer.commit();
      });
    }
    this.#logPass = null;
    this.#pass = null;
    this.passes++;
    this.finishedSeconds = Math.floor(clock.wallMs() / 1000);
    const fields = {
      "verified-pages": verifiedPages,
      "rewritten-pages": rewrittenPages,
      took: `${(clock.monotonicMs() - this.#startMs).toFixed(3)}ms`,
    };
    if (rewrittenPages === 0) {
      logger.debug("verified the checksums of the database file", fields);
      this.#continueAfter(intervalMs);
      return;
    }
    logger.info("added checksums to the database file", fields);
    // Concurrent writes can move a branch out of the pass's way, so another pass follows.
    committer.commit(() => this.#continueAfter(START_DELAY_MS));
  }
}
