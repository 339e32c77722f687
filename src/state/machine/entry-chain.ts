/**
 * A running hash of the applied entries, by which members notice that their histories differ.
 *
 * The chain covers the entries after `start`, which is 0 unless the database was last written by etcd, by an older
 * release or by a restore. It is a sum of the entries' hashes, so that a member whose chain began later can adopt an
 * older chain at any index that both have reached.
 *
 * Members are rarely at the same index, so the chain keeps one mark for each power of two: that of the latest index
 * that is an odd multiple of it. Two members that are d entries apart then share a mark about d entries back.
 */
import { crc32 } from "../../base/crc32.ts";

const MARKS = 33;
/** A mark consists of an index, the revision after that entry, and the hash of the chain up to it. */
const MARK_NUMBERS = 3;
const NO_INDEX = -1;
/** A summary consists of the start and the marks, as little-endian float64. */
const SUMMARY_NUMBERS = 1 + MARKS * MARK_NUMBERS;

export interface ChainPosition {
  readonly start: number;
  readonly index: number;
  readonly hash: number;
}

/** Outcome of a comparison at the latest index for which both members have a mark. */
export interface ChainComparison {
  readonly index: number;
  /** "unrelated" means that the revisions agree, but the hashes cover different entries. */
  readonly verdict: "same" | "different" | "unrelated";
}

export class EntryChain {
  #start = 0;
  #index = 0;
  #hash = 0;
  readonly #marks = new Float64Array(MARKS * MARK_NUMBERS).fill(NO_INDEX);

  position(): ChainPosition {
    return { start: this.#start, index: this.#index, hash: this.#hash >>> 0 };
  }

  /** Continues from a position, at which the store has this revision. */
  reset({ start, index, hash }: ChainPosition, revision: number): void {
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
    this.#mark(revision);
  }

  /** Returns the argument for another member's `compare` and `adopt`. */
  summary(): Uint8Array {
    return new Uint8Array(Float64Array.of(this.#start, ...this.#marks).buffer);
  }

  /** Returns null if the summary is malformed, or if the two chains have no mark in common. */
  compare(summary: Uint8Array): ChainComparison | null {
    const peer = this.#commonMark(summary);
    if (peer === null) return null;
    const { index, start, isSameRevision, offset } = peer;
    if (!isSameRevision) return { index, verdict: "different" };
    if (start !== this.#start) return { index, verdict: "unrelated" };
    return { index, verdict: offset === 0 ? "same" : "different" };
  }

  /** Continues the peer's chain if that began earlier, so that all members converge on the oldest one. */
  adopt(summary: Uint8Array): void {
    const peer = this.#commonMark(summary);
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

  #commonMark(summary: Uint8Array): CommonMark | null {
    if (summary.length !== SUMMARY_NUMBERS * Float64Array.BYTES_PER_ELEMENT) return null;
    const numbers = new Float64Array(new Uint8Array(summary).buffer);
    if (!numbers.every(Number.isSafeInteger) || numbers[0]! < 0) return null;
    const own = this.#marks;
    const other = numbers.subarray(1);
    let latest: CommonMark | null = null;
    for (let at = 0; at < own.length; at += MARK_NUMBERS) {
      const index = own[at]!;
      if (index !== other[at] || index <= (latest?.index ?? NO_INDEX)) continue;
      const isSameRevision = own[at + 1] === other[at + 1];
      latest = {
        index,
        start: numbers[0]!,
        isSameRevision,
        offset: (other[at + 2]! - own[at + 2]!) | 0,
      };
    }
    return latest;
  }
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
