/**
 * Records when entries were committed, on a timer of its own, so that the times stay precise while the
 * store is unreachable. A member learns of some commits late: after a restart, a pause or a partition.
 * Each mark therefore also has the earliest time at which its entries may have been acknowledged.
 */
import { type Clock, every, type Timer } from "../../io/index.ts";
import type { Mark } from "../format/log-object.ts";
import { TIME_PRECISION_MS } from "../timeline/clock-steps.ts";
import type { LogSource } from "../timeline/log-source.ts";

const SAMPLE_MS = TIME_PRECISION_MS / 2;
/** Marks of three days, for a store that is unreachable over a weekend. */
const MARKS_MAX = 500_000;

export class MarkSampler {
  readonly #source: LogSource;
  readonly #clock: Clock;
  /** Marks of the entries that may not be archived yet. */
  #marks: Mark[] = [];
  #markedIndex = 0;
  #sampledMs: number;
  /** Difference between the wall clock and the monotonic clock at the latest sample. */
  #offsetMs: number;
  /** Latest time at which this member knew of everything that the cluster had committed. */
  #upToDateMs = 0;
  #isProbing = false;
  #timer: Timer | null = null;

  constructor(source: LogSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
    this.#sampledMs = clock.wallMs();
    this.#offsetMs = this.#sampledMs - clock.monotonicMs();
  }

  start(): void {
    this.#timer = every(this.#clock, SAMPLE_MS, () => {
      this.sample();
      this.#probe();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Marks everything that is committed now. */
  sample(): void {
    const source = this.#source;
    const wallMs = this.#clock.wallMs();
    this.#allowForJump(wallMs);
    const committed = source.committed();
    const { revision } = source.applied();
    const leads = source.leads();
    const inherited = leads ? source.termStart() - 1 : committed;
    this.#add({ wallMs, index: inherited, revision, sinceMs: this.#upToDateMs });
    // Entries of a leader's own term are committed here first.
    this.#add({ wallMs, index: committed, revision, sinceMs: this.#sampledMs });
    const latest = this.#marks.at(-1);
    if (latest?.index === committed && latest.revision !== revision) {
      this.#marks[this.#marks.length - 1] = { ...latest, revision };
    }
    this.#sampledMs = wallMs;
    if (leads && source.isAlone()) this.#upToDateMs = wallMs;
  }

  /** Returns the marks of the entries after `after` up to `last`, which must have been sampled. */
  between(after: number, last: number): Mark[] {
    const marks: Mark[] = [];
    for (const mark of this.#marks) {
      if (mark.index <= after) continue;
      // An object may end in the middle of what was committed between two samples.
      const revision = mark.index > last ? (marks.at(-1)?.revision ?? 0) : mark.revision;
      marks.push({ ...mark, revision, index: Math.min(mark.index, last) });
      if (mark.index >= last) break;
    }
    return marks;
  }

  /** Returns the mark of the first entry after an index, if there is one. */
  firstAfter(index: number): Mark | undefined {
    return this.#marks.find((mark) => mark.index > index);
  }

  /** Forgets the marks up to an index that the archive has. */
  dropTo(index: number): void {
    const later = this.#marks.findIndex((mark) => mark.index > index);
    this.#marks.splice(0, later < 0 ? this.#marks.length : later);
  }

  /** If the wall clock has jumped forward, it may have been behind when the waiting marks were made. */
  #allowForJump(wallMs: number): void {
    const offsetMs = wallMs - this.#clock.monotonicMs();
    const jumpMs = Math.round(offsetMs - this.#offsetMs);
    this.#offsetMs = offsetMs;
    if (jumpMs <= TIME_PRECISION_MS) return;
    this.#marks = this.#marks.map((mark) => ({ ...mark, wallMs: mark.wallMs + jumpMs }));
  }

  #add(mark: Mark): void {
    if (mark.index <= this.#markedIndex) return;
    this.#markedIndex = mark.index;
    this.#marks.push(mark);
    if (this.#marks.length <= MARKS_MAX) return;
    const [oldest, next] = this.#marks.splice(0, MARKS_MAX / 2).toSpliced(1, MARKS_MAX / 2 - 2);
    this.#marks.unshift({ ...next!, sinceMs: oldest!.sinceMs ?? 0 });
  }

  /** Asks the leader how far the log is committed, as a linearizable read does. */
  #probe(): void {
    const source = this.#source;
    if (this.#isProbing || source.isAlone() || !source.hasLeader()) return;
    this.#isProbing = true;
    const sentMs = this.#clock.wallMs();
    void source.catchUp().then((isUpToDate) => {
      this.#isProbing = false;
      if (!isUpToDate) return;
      this.sample();
      this.#upToDateMs = sentMs;
    });
  }
}
