/**
 * Proves once in a while that the archive can be restored. A copy of the newest state is made from the
 * archive alone, and must have the same hash as the running member has for the same entry.
 */
import type { ArchiveProof, RestoreTestFailure } from "../../api/index.ts";
import { type Clock, type Logger, pause } from "../../io/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { isArchiveError } from "../format/archive-problem.ts";
import type { Proof } from "../format/manifests.ts";
import { reportsDivergence } from "../restore/check-mark.ts";
import { findCorruption } from "../restore/verify.ts";
import { hasDatabase } from "../timeline/find-moment.ts";
import type { LogSource, StateHash } from "../timeline/log-source.ts";
import { type Proofs, readProofs, storeProof } from "../timeline/proof.ts";
import type { Position } from "../timeline/timeline-end.ts";

export interface ProverParts {
  readonly archive: ArchiveFiles;
  readonly source: LogSource;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Time between two proofs; 0 for none. */
  readonly proofIntervalMs: number;
  /**
   * Restores the state after an entry, and hashes it at the same revision. The error of a failure says
   * why in words for people.
   */
  readonly restoreCopy: (
    timeline: string,
    state: StateHash,
    signal: AbortSignal,
  ) => Promise<Omit<StateHash, "index">>;
}

/** Time after the start, or after a change of leaders, in which the member has other work. */
const FIRST_MS = 60_000;
/** Time after which a failed proof is tried again. */
const RETRY_MS = 3_600_000;
/** Time for the archive to reach the entry that was hashed. */
const PATIENCE_MS = 300_000;
const LOOK_MS = 1000;
const MISMATCH = "the restored copy differs";
/** Errors of a test that lacked room. The kernel ends a process with SIGKILL when memory runs out. */
const LACK_OF_RESOURCES = /not enough (memory|(disk )?space)|no space left|exited with SIGKILL/i;

/** State of one period in which this member writes a timeline. A running test can outlast that period. */
interface Tenure {
  readonly timeline: string;
  dueMs: number;
  /** Null until they were read. */
  proofs: Proofs | null;
  begunMs: number;
}

export class Prover {
  readonly #parts: ProverParts;
  readonly #onCorrupt: (reason: string) => void;
  readonly #abort = new AbortController();
  /** End of the archived log; null while another member archives. */
  #end: Position | null = null;
  #tenure: Tenure | null = null;
  #isRunning = false;

  /** `onCorrupt` is called if a test has failed because an object is corrupt, or the log gives another history. */
  constructor(parts: ProverParts, onCorrupt: (reason: string) => void) {
    this.#parts = parts;
    this.#onCorrupt = onCorrupt;
  }

  /** Called about once a second. `end` is null while this member does not archive. */
  look(end: Position | null): void {
    const { clock, proofIntervalMs } = this.#parts;
    if (end?.timeline !== this.#tenure?.timeline) this.#tenure = null;
    this.#end = end;
    if (proofIntervalMs === 0 || end === null) return;
    const nowMs = clock.monotonicMs();
    this.#tenure ??= { timeline: end.timeline, dueMs: nowMs + FIRST_MS, proofs: null, begunMs: 0 };
    if (this.#isRunning || nowMs < this.#tenure.dueMs) return;
    this.#isRunning = true;
    void this.#run(this.#tenure).finally(() => {
      this.#isRunning = false;
    });
  }

  stop(): void {
    this.#abort.abort();
  }

  /** Whether the last try failed, and the time since one did not. Null if this member does not know. */
  state(): ArchiveProof | null {
    if (!this.#tenure?.proofs) return null;
    const { equal, newest } = this.#tenure.proofs;
    const ageMs = this.#parts.clock.wallMs() - (equal?.wallMs ?? this.#tenure.begunMs);
    const failure = newest === equal ? null : failureOf(newest!.problem);
    return { hasFailed: failure !== null, failure, ageSeconds: Math.max(0, ageMs / 1000) };
  }

  async #run(tenure: Tenure): Promise<void> {
    const { timeline } = tenure;
    const { archive, clock, logger, proofIntervalMs } = this.#parts;
    const retryMs = Math.min(RETRY_MS, proofIntervalMs);
    tenure.dueMs = clock.monotonicMs() + retryMs;
    try {
      if (tenure.proofs === null) {
        tenure.begunMs = (await archive.timeline(timeline)).wallMs;
        tenure.proofs = await readProofs(archive, timeline);
      }
      const { newest } = tenure.proofs;
      const pauseMs = newest?.problem === "" ? proofIntervalMs : retryMs;
      // A clock may have been ahead by years.
      const leftMs = newest === null ? 0 : pauseMs - Math.abs(clock.wallMs() - newest.wallMs);
      if (leftMs > 0) {
        tenure.dueMs = clock.monotonicMs() + Math.min(leftMs, proofIntervalMs);
        return;
      }
      if (!(await hasDatabase(archive, timeline))) {
        // The first copy of a large database may take hours.
        tenure.dueMs = clock.monotonicMs() + FIRST_MS;
        return;
      }
      const proof = await this.#prove(timeline);
      if (proof === null) return;
      tenure.proofs = await storeProof(archive, timeline, proof, tenure.proofs);
      if (proof.problem === "") tenure.dueMs = clock.monotonicMs() + proofIntervalMs;
      else await this.#reportCorruption(timeline, proof.problem);
    } catch (error) {
      if (!isArchiveError(error)) throw error;
      logger.warn("failed to run the restore test", { error: (error as Error).message });
    }
  }

  /** A test also fails for lack of disk space or memory, which a new base would not change. */
  async #reportCorruption(timeline: string, problem: string): Promise<void> {
    const { archive } = this.#parts;
    const reason = reportsDivergence(problem) ? problem : await findCorruption(archive, timeline);
    if (reason !== null && timeline === this.#end?.timeline) this.#onCorrupt(reason);
  }

  /** Returns null if the member stopped or lost its leadership meanwhile. */
  async #prove(timeline: string): Promise<Proof | null> {
    const { source, clock, logger, restoreCopy } = this.#parts;
    const { signal } = this.#abort;
    const startMs = clock.monotonicMs();
    const live = await source.hash();
    if (live === null || !(await this.#isArchived(timeline, live.index))) return null;
    let problem = "";
    try {
      const copy = await restoreCopy(timeline, live, signal);
      problem = differenceOf(live, copy);
    } catch (error) {
      problem = (error as Error).message;
    }
    if (signal.aborted) return null;
    const tookMs = clock.monotonicMs() - startMs;
    const { index, revision } = live;
    const fields = { timeline, revision, "took-ms": Math.round(tookMs) };
    if (problem === "")
      logger.info("restore test passed; the restored copy matches this member", fields);
    else logger.error("restore test failed", { ...fields, error: problem });
    return { wallMs: clock.wallMs(), index, revision, tookMs, problem };
  }

  /** Waits until the archive has an entry. */
  async #isArchived(timeline: string, index: number): Promise<boolean> {
    const { clock } = this.#parts;
    const untilMs = clock.monotonicMs() + PATIENCE_MS;
    while (clock.monotonicMs() < untilMs && !this.#abort.signal.aborted) {
      if (this.#end?.timeline !== timeline) return false;
      if (this.#end.last.index >= index) return true;
      await pause(clock, LOOK_MS);
    }
    return false;
  }
}

/** The archive stores only the text of a failure, which earlier releases have written too. */
function failureOf(problem: string): RestoreTestFailure {
  if (problem.startsWith(MISMATCH) || reportsDivergence(problem)) return "mismatch";
  return LACK_OF_RESOURCES.test(problem) ? "resources" : "error";
}

function differenceOf(live: StateHash, copy: Omit<StateHash, "index">): string {
  const [expected, found] = [live, copy].map(({ hash, revision, compactRevision }) => {
    return `hash ${hash} at revision ${revision}, compacted at ${compactRevision}`;
  });
  return found === expected
    ? ""
    : `${MISMATCH}: it has ${found}, but the running member has ${expected}`;
}
