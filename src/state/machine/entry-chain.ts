/**
 * A running hash of the applied entries, by which members notice that their histories differ.
 *
 * The chain covers the entries after `start`, which is 0 unless the database was last written by etcd, by an older
 * release or by a restore. It is a sum of the entries' hashes, so that a member whose chain began later can adopt an
 * older chain at any index that both have reached.
 *
 * Members are rarely at the same index, so the chain keeps one mark for each power of two: that of the latest index
 * that is an odd multiple of it. Two members that are d entries apart then share a mark about d entries back. A
 * restart loses these marks, so members that have been apart compare the stored marks of their terms (term-marks.ts).
 */
import { crc32 } from "../../base/crc32.ts";
import { TermMarks } from "./term-marks.ts";

const MARKS = 33;
/** A mark consists of an index, the revision after that entry, and the hash of the chain up to it. */
const MARK_NUMBERS = 3;
const NO_INDEX = -1;
/** A summary consists of the start, the index, the marks and the terms' marks, as little-endian float64. */
const MARKS_AT = 2;
const TERMS_AT = MARKS_AT + MARKS * MARK_NUMBERS;

export interface ChainPosition {
  readonly start: number;
  readonly index: number;
  readonly hash: number;
}

export interface ChainComparison {
  /** The latest index for which both members have a mark, or 0 if the terms' marks have decided. */
  readonly index: number;
  /** "unrelated" means that the revisions agree, but the hashes cover different entries. */
  readonly verdict: "same" | "different" | "unrelated";
}

export class EntryChain {
  #start = 0;
  #index = 0;
  #hash = 0;
  #terms = TermMarks.beginningAt(0, 0, 0);
  readonly #marks = new Float64Array(MARKS * MARK_NUMBERS).fill(NO_INDEX);

  position(): ChainPosition {
    return { start: this.#start, index: this.#index, hash: this.#hash >>> 0 };
  }

  get terms(): TermMarks {
    return this.#terms;
  }

  /** Continues from a position, at which the store has this revision. */
  reset({ start, index, hash }: ChainPosition, terms: TermMarks, revision: number): void {
    this.#terms = terms;
    this.#start = start;
    this.#index = index;
    this.#hash = hash | 0;
    this.#marks.fill(NO_INDEX);
    this.#mark(revision);
  }

  /** Adds the next entry. `data` is null if other members may have the same entry in another encoding. */
  add(index: number, term: number, data: Uint8Array | null, revision: number): void {
    const content = data === null ? 0 : crc32(data);
    this.#index = index;
    this.#hash = (this.#hash + mix(mix(mix(index) ^ term) ^ content)) | 0;
    this.#terms.add(index, term, data !== null, content);
    this.#mark(revision);
  }

  /** Returns the argument for another member's `compare` and `adopt`. */
  summary(termMarksMax?: number): Uint8Array {
    const terms = this.#terms.numbers(termMarksMax);
    const numbers = new Float64Array(TERMS_AT + terms.length);
    numbers.set([this.#start, this.#index]);
    numbers.set(this.#marks, MARKS_AT);
    numbers.set(terms, TERMS_AT);
    return new Uint8Array(numbers.buffer);
  }

  /** Returns the applied index of the member that sent a summary, or 0 if it is malformed. */
  static appliedIndexOf(summary: Uint8Array): number {
    return parseSummary(summary)?.index ?? 0;
  }

  /** Returns null if the summary is malformed, or if the two chains have no mark in common. */
  compare(summary: Uint8Array): ChainComparison | null {
    const parsed = parseSummary(summary);
    if (parsed === null) return null;
    const throughIndex = Math.min(this.#index, parsed.index);
    // A member that has applied nothing has no history yet.
    if (throughIndex === 0) return null;
    const termsAgree = this.#terms.agreesWith(parsed.terms, throughIndex);
    if (termsAgree === false) return { index: 0, verdict: "different" };
    const peer = this.#commonMark(parsed);
    if (peer === null) return termsAgree === null ? null : { index: 0, verdict: "same" };
    const { index, start, isSameRevision, offset } = peer;
    if (!isSameRevision) return { index, verdict: "different" };
    if (start !== this.#start) return { index, verdict: "unrelated" };
    return { index, verdict: offset === 0 ? "same" : "different" };
  }

  /** Continues the peer's chain if that began earlier, so that all members converge on the oldest one. */
  adopt(summary: Uint8Array): void {
    const parsed = parseSummary(summary);
    const peer = parsed === null ? null : this.#commonMark(parsed);
    if (peer === null || peer.start >= this.#start) return;
    this.#start = peer.start;
    this.#hash = (this.#hash + peer.offset) | 0;
    const marks = this.#marks;
    for (let at = 2; at < marks.length; at += MARK_NUMBERS)
      marks[at] = (marks[at]! + peer.offset) | 0;
  }

  #mark(revision: number): void {
    const at = MARK_NUMBERS * Math.clz32(this.#index & -this.#index);
    this.#marks[at] = this.#index;
    this.#marks[at + 1] = revision;
    this.#marks[at + 2] = this.#hash;
  }

  #commonMark({ start, marks: other }: Summary): CommonMark | null {
    const own = this.#marks;
    let latest: CommonMark | null = null;
    for (let at = 0; at < own.length; at += MARK_NUMBERS) {
      const index = own[at]!;
      if (index !== other[at] || index <= (latest?.index ?? NO_INDEX)) continue;
      const isSameRevision = own[at + 1] === other[at + 1];
      latest = {
        index,
        start,
        isSameRevision,
        offset: (other[at + 2]! - own[at + 2]!) | 0,
      };
    }
    return latest;
  }
}

interface Summary {
  readonly start: number;
  readonly index: number;
  readonly marks: Float64Array;
  readonly terms: TermMarks;
}

function parseSummary(bytes: Uint8Array): Summary | null {
  if (bytes.length % Float64Array.BYTES_PER_ELEMENT !== 0) return null;
  const numbers = new Float64Array(new Uint8Array(bytes).buffer);
  const terms = TermMarks.fromNumbers(numbers.subarray(TERMS_AT));
  if (terms === null || !numbers.every(Number.isSafeInteger) || numbers[0]! < 0) return null;
  return {
    start: numbers[0]!,
    index: numbers[1]!,
    marks: numbers.subarray(MARKS_AT, TERMS_AT),
    terms,
  };
}

interface CommonMark {
  readonly index: number;
  /** Start of the peer's chain. */
  readonly start: number;
  readonly isSameRevision: boolean;
  /** The peer's hash minus this member's. */
  readonly offset: number;
}

/** Scrambles 32 bits reversibly, so that the differences of several entries do not cancel out in the sum. */
function mix(value: number): number {
  const product = Math.imul(value ^ (value >>> 15), 0x9e3779b1);
  return Math.imul(product ^ (product >>> 13), 0x9e3779b1);
}
