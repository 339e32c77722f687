/**
 * Collects the records of a response. A few records are kept as they are. Longer lists are packed
 * into their wire format as they grow, so that they hold neither an object for each record nor the
 * pages that the records came from.
 */
import { KVS_TAG, packedBytes, packRecords, unpackRecords } from "./packed-records.ts";
import type { RecordBlock } from "./record-blocks.ts";

/** Number of records that are packed together. */
const LOOSE_COUNT_MAX = 128;

export class RecordList {
  count = 0;
  /** Size of the records in the response. */
  bytes = 0;
  /** The list takes no further record once it has this size. */
  bytesMax = Number.POSITIVE_INFINITY;
  readonly #limit: number;
  readonly #tag: number;
  readonly #pieces: Uint8Array[] = [];
  #loose: Uint8Array[] = [];

  /** `limit` is the maximum number of records, or 0. `tag` is that of their protobuf field. */
  constructor(limit = 0, tag: number = KVS_TAG) {
    this.#limit = limit > 0 ? limit : Number.POSITIVE_INFINITY;
    this.#tag = tag;
  }

  /** Returns how many more records the limits allow. */
  room(): number {
    return this.bytes < this.bytesMax ? this.#limit - this.count : 0;
  }

  add(record: Uint8Array): void {
    this.count++;
    this.bytes += packedBytes(record.length);
    if (this.#loose.push(record) === LOOSE_COUNT_MAX) this.#packLoose();
  }

  /** Returns whether cached blocks, which are encoded for a range response, fit this list. */
  takesBlocks(): boolean {
    return this.#tag === KVS_TAG;
  }

  /** Adds the records of the entries [from, to) of a block, as far as there is room. Returns where it stopped. */
  addBlock({ starts, bytes }: RecordBlock, from: number, to: number): number {
    let at = from;
    for (; at < to && this.count < this.#limit; at++) {
      if (starts[at + 1]! > starts[at]!) this.count++;
    }
    if (starts[at] === starts[from]) return at;
    this.#packLoose();
    this.#pieces.push(bytes.subarray(starts[from]!, starts[at]!));
    this.bytes += starts[at]! - starts[from]!;
    return at;
  }

  /** Returns the records in their wire format. The pieces never change. */
  pieces(): readonly Uint8Array[] {
    this.#packLoose();
    return this.#pieces;
  }

  /** Returns the single records, which takes time in proportion to their number. */
  records(): Uint8Array[] {
    return this.#pieces.length === 0 ? this.#loose : unpackRecords(this.pieces());
  }

  #packLoose(): void {
    if (this.#loose.length === 0) return;
    packRecords(this.#loose, this.#pieces, this.#tag);
    this.#loose = [];
  }
}
