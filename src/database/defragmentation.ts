/**
 * Gives free space back to the disk: pages at the end of the file move into free ones, and the file
 * becomes shorter. It runs in slices within normal batches, whose commits have the applied index as
 * always (etcd#14685). So a crash at any point leaves a whole database.
 */
import { TailMove, type WriteTransaction } from "../bbolt/index.ts";

/** Part of the database that a defragmentation needs. */
export interface DefragmentationHost {
  pageBytes: number;
  sizeBytes(): number;
  inUseBytes(): number;
  /** No page becomes free while an entry is half applied, so moving pages would only grow the file. */
  isSpilling(): boolean;
  /** Returns whether the open batch must be committed before more pages are changed. */
  hasManyChangedPages(): boolean;
  /** Returns whether another commit would free more pages, or make the file shorter. */
  hasPagesToRelease(): boolean;
  /** Returns the open batch. */
  writer(): WriteTransaction;
  /**
   * Commits the batch even without changes. That frees pages that were dropped before, and cuts the
   * file.
   */
  commitAlways(done: () => void): void;
}

/**
 * Commits at the end. Dropped pages become free with the next one, and the one after that cuts the
 * file.
 */
const SETTLING_COMMITS = 3;
/** Pages that moving itself needs. */
const SPARE_PAGES = 64;
/** The last pass is the one that gains less than the file's size divided by this. */
const GAIN_DIVISOR = 50;

export class Defragmentation {
  readonly #host: DefragmentationHost;
  #move: TailMove | null = null;
  #settling = 0;
  #sizeBefore = 0;
  /** Only its own commits are awaited, because some commit is always running on a slow disk. */
  #isCommitting = false;
  #isDone = false;

  constructor(host: DefragmentationHost) {
    this.#host = host;
  }

  /** "waiting": a commit is running, so call again later. */
  step(): "more" | "waiting" | "done" {
    if (this.#isDone) return "done";
    const host = this.#host;
    if (this.#isCommitting || host.isSpilling()) return "waiting";
    if (this.#settling > 0) {
      this.#settling--;
      this.#commit(() => {
        if (this.#settling > 0) return;
        if (host.hasPagesToRelease()) this.#settling++;
        else this.#endPass();
      });
      return this.#isDone ? "done" : "waiting";
    }
    this.#move ??= this.#beginPass();
    if (this.#move.step(host.writer())) {
      this.#move = null;
      this.#settling = SETTLING_COMMITS;
    } else if (!host.hasManyChangedPages()) return "more";
    this.#commit(() => {});
    return "waiting";
  }

  #commit(done: () => void): void {
    this.#isCommitting = true;
    this.#host.commitAlways(() => {
      this.#isCommitting = false;
      done();
    });
  }

  #beginPass(): TailMove {
    this.#sizeBefore = this.#host.sizeBytes();
    const pagesInUse = Math.ceil(this.#host.inUseBytes() / this.#host.pageBytes);
    return new TailMove(pagesInUse + SPARE_PAGES);
  }

  #endPass(): void {
    const gained = this.#sizeBefore - this.#host.sizeBytes();
    this.#isDone = gained * GAIN_DIVISOR < this.#sizeBefore;
  }
}
