/**
 * Keeps the seconds in which revisions were written. A mark (revision, second) says that the
 * revisions after it, up to the next mark, were written in that second.
 *
 * | bytes | row in the bucket `meta` |
 * |---|---|
 * | key | `cairnWriteTimes`, revision of the first mark (big-endian) |
 * | value | float64 (little-endian): term of the newest leader, then up to 128 marks in ascending order |
 *
 * Older releases make no marks. Revisions that they wrote follow a mark with the negative second of
 * the mark before: they are not older than that, and nothing else is known.
 *
 * The row `cairnClockSteps` lists the revisions after which the clock went back, as a CBOR array. These
 * steps divide the revisions into runs, and the seconds ascend only within a run.
 *
 * Nothing is kept in memory, so a received snapshot brings its own times.
 */
import { concatBytes, equalBytes, utf8 } from "../base/bytes.ts";
import { decodeCbor, encodeCbor } from "../base/cbor.ts";
import { type Cursor, type Database, META_WRITE_TIMES, uint64Bytes } from "../database/index.ts";

const META_CLOCK_STEPS = utf8("cairnClockSteps");
/** Once there are this many steps, the revisions before the oldest one can no longer be found by their time. */
const STEPS_MAX = 64;
const MARKS_PER_ROW = 128;
/** Most rows that one new mark may drop. */
const DROPPED_ROWS_MAX = 16;
const NEWEST = Number.MAX_SAFE_INTEGER - 1;

interface TimeMark {
  readonly revision: number;
  readonly second: number;
}

/** Revisions that can be read. */
export interface RevisionSpan {
  readonly revision: number;
  readonly compactRevision: number;
}

/** The point at which the clock reached a given second within one run. */
interface Crossing {
  /** Latest revision before that second. */
  readonly revision: number;
  /** Seconds of the writes on both sides of the point, and at both ends of the run. */
  readonly before: number;
  readonly after: number;
  readonly runStart: number;
  readonly runEnd: number;
}

interface Row {
  readonly key: Uint8Array;
  readonly term: number;
  readonly marks: TimeMark[];
}

export class WriteTimes {
  readonly #database: Database;
  readonly #keepsCompacted: boolean;

  constructor(database: Database, keepsCompacted: boolean = false) {
    this.#keepsCompacted = keepsCompacted;
    this.#database = database;
  }

  /** Notes that revisions after this one are written in `second` or later, and drops old marks. */
  note(second: number, revision: number, compactRevision: number): void {
    const row = this.#rowBefore(NEWEST);
    if (row?.marks.at(-1)?.second !== second) this.#add(row, second, revision, row?.term ?? 0);
    if (!this.#keepsCompacted) this.#forget(compactRevision);
  }

  /** Notes that the clock has gone back, so that no later mark changes the times up to this revision. */
  noteStep(revision: number): void {
    const steps = [...this.#steps().filter((step) => step < revision), revision];
    this.#database.put("meta", META_CLOCK_STEPS, encodeCbor(steps.slice(-STEPS_MAX)));
  }

  /** Returns the second of the latest mark, or 0. */
  latestSecond(): number {
    return this.#earliestSecondOf(NEWEST);
  }

  /**
   * Notes that a new leader begins, which may be of a release that makes no marks. `appliedTerm` is
   * that of the entry before.
   */
  noteLeader(revision: number, term: number, appliedTerm: number): void {
    const row = this.#rowBefore(NEWEST);
    const last = row?.marks.at(-1) ?? { revision, second: 1 };
    // An older release has applied a whole term here. After a restore, terms begin again.
    const isPassed = row !== null && row.term < appliedTerm;
    this.#add(row, -Math.abs(last.second), isPassed ? last.revision : revision, term);
  }

  #add(newest: Row | null, second: number, revision: number, term: number): void {
    let row = newest;
    let from = revision;
    const latestStep = this.#steps().at(-1) ?? 0;
    for (;;) {
      const last = row?.marks.at(-1);
      if (row === null || last === undefined || last.revision < latestStep) break;
      if (Math.abs(last.second) <= Math.abs(second) && last.revision < from) break;
      // Nothing was written after that mark, or the clock of a leader of 0.4.0 or earlier has gone back.
      from = Math.min(from, last.revision);
      row.marks.pop();
      if (row.marks.length > 0) continue;
      this.#database.delete("meta", row.key);
      row = this.#rowBefore(NEWEST);
    }
    const mark = { revision: from, second };
    if (row === null || row.marks.length >= MARKS_PER_ROW) this.#save(rowKey(from), term, [mark]);
    else this.#save(row.key, term, [...row.marks, mark]);
  }

  /** Drops marks that nobody needs after a compaction. Later calls continue where one stopped. */
  #forget(compactRevision: number): void {
    const oldest = this.#rowBefore(compactRevision + 1);
    if (oldest === null) return;
    const cursor = this.#database.cursor("meta");
    const keys: Uint8Array[] = [];
    for (let more = cursor.seek(META_WRITE_TIMES); more; more = cursor.next()) {
      if (keys.length === DROPPED_ROWS_MAX || equalBytes(cursor.key(), oldest.key)) break;
      keys.push(cursor.key().slice());
    }
    for (const key of keys) this.#database.delete("meta", key);
  }

  /** Returns the second in which a revision was written, or 0 if unknown. */
  secondOf(revision: number): number {
    return Math.max(0, this.#signedSecondOf(revision));
  }

  /**
   * Returns the newest revision that had been written when a second began. If that is unknown,
   * `knownFrom` is the next second for which it is known, or 0.
   */
  revisionAt(
    second: number,
    { revision, compactRevision }: RevisionSpan,
    nowSecond: number = Infinity,
  ): number | "compacted" | { readonly knownFrom: number } {
    const first = this.#first();
    if (first === null) return { knownFrom: 0 };
    const steps = this.#steps().filter((step) => step > first.revision);
    const starts =
      steps.length < STEPS_MAX ? [Math.min(first.revision, revision), ...steps] : steps;
    const crossings = this.#crossings(second, starts, revision, nowSecond);
    const low = resolveCrossings(crossings);
    if (low === null) {
      return { knownFrom: 1 + Math.max(...crossings.slice(0, -1).map(({ runEnd }) => runEnd)) };
    }
    if (steps.length === STEPS_MAX && low === steps[0]) return { knownFrom: this.#knownAfter(low) };
    // Before its first write a store has revision 1, however long that was ago.
    const isEarlier = low === first.revision && low > 1 && second < first.second;
    if (low < compactRevision || (isEarlier && low === compactRevision)) return "compacted";
    const isKnown = !isEarlier && this.#signedSecondOf(low) >= 0;
    if (isKnown || Math.abs(this.#signedSecondOf(low + 1)) === second) return low;
    return { knownFrom: this.#knownAfter(low) };
  }

  /** Searches each run, given the revisions after which the runs start. Returns at least one crossing. */
  #crossings(
    second: number,
    starts: readonly number[],
    latest: number,
    nowSecond: number,
  ): Crossing[] {
    const crossings: Crossing[] = [];
    for (const [i, start] of starts.entries()) {
      const end = starts[i + 1] ?? latest;
      const runStart = this.#earliestSecondOf(start + 1);
      if (i > 0 && Math.min(runStart, this.#earliestSecondOf(start)) >= second) continue;
      let low = start;
      for (let high = end; low < high;) {
        const middle = Math.ceil((low + high) / 2);
        if (this.#earliestSecondOf(middle) < second) low = middle;
        else high = middle - 1;
      }
      if (low === end && i < starts.length - 1) continue;
      const present = second <= nowSecond + 1 ? nowSecond : Infinity;
      crossings.push({
        revision: low,
        before: this.#earliestSecondOf(low),
        after: low < end ? this.#earliestSecondOf(low + 1) : present,
        runStart,
        runEnd: this.#earliestSecondOf(end),
      });
    }
    return crossings;
  }

  #steps(): number[] {
    const value = this.#database.get("meta", META_CLOCK_STEPS);
    return value === undefined ? [] : (decodeCbor(value) as number[]);
  }

  #earliestSecondOf(revision: number): number {
    return Math.abs(this.#signedSecondOf(revision));
  }

  /** Returns the second of the next mark with a known one, or 0. */
  #knownAfter(revision: number): number {
    const cursor = this.#database.cursor("meta");
    const from = this.#rowBefore(revision + 1)?.key ?? META_WRITE_TIMES;
    for (let more = cursor.seek(from); more && isRowKey(cursor.key()); more = cursor.next()) {
      const { marks } = rowOf(cursor);
      const known = marks.find((mark) => mark.revision >= revision && mark.second > 0);
      if (known !== undefined) return known.second;
    }
    return 0;
  }

  /** Returns the second of the last mark before a revision; 0 if there is none. */
  #signedSecondOf(revision: number): number {
    const marks = this.#rowBefore(revision)?.marks ?? [];
    return marks.findLast((mark) => mark.revision < revision)?.second ?? 0;
  }

  #first(): TimeMark | null {
    const cursor = this.#database.cursor("meta");
    if (!cursor.seek(META_WRITE_TIMES) || !isRowKey(cursor.key())) return null;
    return rowOf(cursor).marks[0] ?? null;
  }

  /** Returns the last row that begins before a revision. */
  #rowBefore(revision: number): Row | null {
    const cursor = this.#database.cursor("meta");
    const found = cursor.seek(rowKey(revision)) ? cursor.previous() : cursor.last();
    if (!found || !isRowKey(cursor.key())) return null;
    return rowOf(cursor);
  }

  #save(key: Uint8Array, term: number, marks: readonly TimeMark[]): void {
    const numbers = [term, ...marks.flatMap(({ revision, second }) => [revision, second])];
    this.#database.put("meta", key, new Uint8Array(new Float64Array(numbers).buffer));
  }
}

/**
 * After a step back, two runs overlap in time, and the clock was wrong in one of them. A run that has writes on both
 * sides of a second, within the overlap, has really passed through that second, whereas another run may have jumped
 * over it. Returns the revision of the only such run, or null if the second is ambiguous.
 */
function resolveCrossings(crossings: readonly Crossing[]): number | null {
  const passed = crossings.filter(
    ({ before, after }, i) =>
      crossings.slice(0, i).every(({ runEnd }) => after < runEnd) &&
      crossings.slice(i + 1).every(({ runStart }) => before > runStart),
  );
  return passed.length === 1 ? passed[0]!.revision : null;
}

function rowKey(revision: number): Uint8Array {
  return concatBytes([META_WRITE_TIMES, uint64Bytes(revision)]);
}

function isRowKey(key: Uint8Array): boolean {
  return equalBytes(key.subarray(0, META_WRITE_TIMES.length), META_WRITE_TIMES);
}

function rowOf(cursor: Cursor): Row {
  const numbers = new Float64Array(cursor.value().slice().buffer);
  const marks: TimeMark[] = [];
  for (let i = 1; i < numbers.length; i += 2) {
    marks.push({ revision: numbers[i]!, second: numbers[i + 1]! });
  }
  return { key: cursor.key().slice(), term: numbers[0]!, marks };
}
