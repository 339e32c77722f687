/**
 * Marks of the latest terms, by which two members can compare their histories however far apart they are.
 *
 * Histories part when old copies of data directories are started, and the copies can only continue under a new
 * leader. Its term then begins at another index than in the original history, or has another first command, because
 * commands contain a request ID or a time. So the first entry and the first command of each term identify a history.
 */
import { crc32 } from "../../base/crc32.ts";

export const UNKNOWN_HASH = 0;
const MARKS_MAX = 48;
const MARK_NUMBERS = 4;

const MarkKind = {
  /** The position at which the marks begin, which may be in the middle of a term. */
  base: 0,
  firstEntry: 1,
  firstCommand: 2,
} as const;

interface TermMark {
  readonly index: number;
  readonly term: number;
  readonly kind: number;
  /** The CRC-32 of a command, or the fingerprint of the store at the base. */
  readonly hash: number;
}

export class TermMarks {
  readonly #marks: TermMark[];
  #latest: TermMark;

  private constructor(marks: TermMark[]) {
    this.#marks = marks;
    this.#latest = marks.at(-1)!;
  }

  static beginningAt(index: number, term: number, hash: number): TermMarks {
    return new TermMarks([{ index, term, kind: MarkKind.base, hash: hash >>> 0 }]);
  }

  /** Reads the result of `numbers`. Returns null if it is malformed. */
  static fromNumbers(numbers: Float64Array): TermMarks | null {
    const count = numbers.length / MARK_NUMBERS;
    if (!Number.isInteger(count) || count === 0 || count > MARKS_MAX) return null;
    const marks: TermMark[] = [];
    for (let at = 0; at < numbers.length; at += MARK_NUMBERS) {
      const [index, term, kind, hash] = numbers.subarray(at, at + MARK_NUMBERS);
      marks.push({ index: index!, term: term!, kind: kind!, hash: hash! });
    }
    return new TermMarks(marks);
  }

  get term(): number {
    return this.#latest.term;
  }

  /** Whether an entry has been marked. */
  get hasEntry(): boolean {
    return this.#latest.kind !== MarkKind.base;
  }

  numbers(latestCount: number = MARKS_MAX): number[] {
    return this.#marks
      .slice(-latestCount)
      .flatMap(({ index, term, kind, hash }) => [index, term, kind, hash]);
  }

  /** Must be called for every entry, in order. */
  add(index: number, term: number, isCommand: boolean, content: number): void {
    const isNewTerm = term !== this.#latest.term;
    if (!isNewTerm && !(isCommand && this.#latest.kind === MarkKind.firstEntry)) return;
    const kind = isNewTerm ? MarkKind.firstEntry : MarkKind.firstCommand;
    this.#latest = { index, term, kind, hash: content >>> 0 };
    if (this.#marks.push(this.#latest) > MARKS_MAX) this.#marks.shift();
  }

  /**
   * Compares two histories up to an index that both have reached. Returns null if the marks of one of them do not go
   * back far enough.
   */
  agreesWith(other: TermMarks, throughIndex: number): boolean | null {
    const marks = this.#marks.filter(({ index }) => index <= throughIndex);
    const otherMarks = other.#marks.filter(({ index }) => index <= throughIndex);
    let agrees: true | null = null;
    while (marks.length > 0 && otherMarks.length > 0) {
      const [own, theirs] = [marks.pop()!, otherMarks.pop()!];
      if (own.term !== theirs.term) return false;
      const isSamePlace = own.index === theirs.index && own.kind === theirs.kind;
      const isComparable = isSamePlace && own.hash !== UNKNOWN_HASH && theirs.hash !== UNKNOWN_HASH;
      if (!isComparable && (own.kind === MarkKind.base || theirs.kind === MarkKind.base)) break;
      if (!isSamePlace || own.hash !== theirs.hash) return false;
      agrees = true;
    }
    return agrees;
  }

  /**
   * Returns whether a log differs from this history up to an index that both have reached. `term` is that of the log's
   * entry there, or -1. `dataAt` returns undefined for an entry that the log no longer has.
   */
  contradictsLog(
    throughIndex: number,
    term: number,
    dataAt: (index: number) => Uint8Array | undefined,
  ): boolean {
    const marks = this.#marks.filter(({ index }) => index <= throughIndex);
    if (term <= 0 || marks.length === 0) return false;
    if (marks.at(-1)!.term !== term) return true;
    const command = marks.findLast(({ kind }) => kind === MarkKind.firstCommand);
    const data = command === undefined ? undefined : dataAt(command.index);
    return data !== undefined && crc32(data) >>> 0 !== command!.hash;
  }
}
