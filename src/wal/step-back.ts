/**
 * Goes back over batches whose entries the database already has, because the member may have to
 * send them to others.
 *
 * Each header must be the one that its successor names. The log may have been longer for a while,
 * before entries were replaced. The way back ends there, so that no entry is missing afterwards.
 */
import type { DiskFile } from "../io/index.ts";
import { type BatchHeader, readBatchHeader, sameIdentity } from "./batch-header.ts";
import { type ChainState, moveTo } from "./chain.ts";
import { BATCH_HEADER_BYTES } from "./format.ts";

/** Most bytes to go back. Reading and checking them takes some 8 ms. */
export const READ_BACK_BYTES_MAX = 8 << 20;
/** Size of one read, which covers the headers of many small batches. */
const BLOCK_BYTES = 64 << 10;

/**
 * Moves the position back until the log ends at or before `fromIndex` there, but not before
 * `floor`.
 */
export function stepBack(
  file: DiskFile,
  chain: ChainState,
  floor: number,
  fromIndex: number,
): void {
  const end = chain.offset;
  const reader = new BackwardReader(file);
  for (;;) {
    const { previous } = chain;
    if (previous.lastIndex <= fromIndex || previous.offset < floor) return;
    if (end - previous.offset > READ_BACK_BYTES_MAX) return;
    const header = reader.at(previous.offset);
    if (header === null || !sameIdentity(header, previous)) return;
    if (header.previous.lastIndex > previous.lastIndex) return;
    moveTo(chain, header);
  }
}

class BackwardReader {
  readonly #file: DiskFile;
  readonly #bytes: Uint8Array;
  #start = 0;
  #length = 0;

  constructor(file: DiskFile) {
    this.#file = file;
    this.#bytes = new Uint8Array(Math.min(BLOCK_BYTES, file.sizeBytes()));
  }

  at(position: number): BatchHeader | null {
    const end = position + BATCH_HEADER_BYTES;
    if (position < this.#start || end > this.#start + this.#length) {
      this.#start = Math.max(0, end - BLOCK_BYTES);
      this.#length = this.#file.readAt(this.#bytes, 0, end - this.#start, this.#start);
      if (this.#length < end - this.#start) return null;
    }
    return readBatchHeader(this.#bytes, position - this.#start);
  }
}
