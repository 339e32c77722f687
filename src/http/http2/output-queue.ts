/**
 * Bytes of one stream that wait for flow control or for the socket. They are not copied. Most
 * streams have no queue.
 */
import { budget } from "../../base/budget.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";

const SMALL_COPY_BYTES = 32;
const COMPACT_AT = 64;
/** Units of the budget for copying one piece, apart from its bytes. */
const PIECE_UNITS = 1 / 16;

export class OutputQueue {
  byteCount = 0;
  #pieces: Uint8Array[] = [];
  #first = 0;
  /** Number of bytes of the first piece that were taken. */
  #takenBytes = 0;
  /** Listeners in the order of the queue, each with the number of bytes that are still ahead of it. */
  #listeners: { aheadBytes: number; readonly listener: () => void }[] | null = null;

  push(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#pieces.push(bytes);
    this.byteCount += bytes.length;
  }

  /** Calls `listener` once all bytes that are waiting now have been copied out of the queue. */
  whenTaken(listener: () => void): void {
    this.#listeners ??= [];
    this.#listeners.push({ aheadBytes: this.byteCount, listener });
  }

  /** Moves the next `count` bytes to target[at...]. */
  take(count: number, target: Uint8Array, at: number): void {
    let left = count;
    let position = at;
    while (left > 0) {
      const piece = this.#pieces[this.#first]!;
      const part = Math.min(left, piece.length - this.#takenBytes);
      copy(piece, this.#takenBytes, this.#takenBytes + part, target, position);
      this.#takenBytes += part;
      position += part;
      left -= part;
      if (this.#takenBytes === piece.length) this.#drop();
    }
    this.byteCount -= count;
    budget.spendItem(count);
    const listeners = this.#listeners;
    if (listeners === null) return;
    for (const waiting of listeners) waiting.aheadBytes -= count;
    while (listeners.length > 0 && listeners[0]!.aheadBytes <= 0) listeners.shift()!.listener();
  }

  #drop(): void {
    budget.spend(PIECE_UNITS);
    this.#takenBytes = 0;
    // The piece is released at once, because its bytes no longer count as waiting.
    this.#pieces[this.#first++] = EMPTY_BYTES;
    if (this.#first === this.#pieces.length) {
      this.#pieces = [];
      this.#first = 0;
    } else if (this.#first >= COMPACT_AT && this.#first * 2 >= this.#pieces.length) {
      this.#pieces = this.#pieces.slice(this.#first);
      this.#first = 0;
    }
  }
}

function copy(from: Uint8Array, start: number, end: number, to: Uint8Array, at: number): void {
  if (end - start > SMALL_COPY_BYTES) {
    to.set(end - start === from.length ? from : from.subarray(start, end), at);
    return;
  }
  for (let i = start; i < end; i++) to[at + i - start] = from[i]!;
}
