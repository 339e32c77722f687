import { assert } from "../../base/assert.ts";

/** Maximum length of the text between two calls of `take`. */
const LENGTH_MAX = 64 * 1024;
/** Longest piece that a loop copies faster than a call of the runtime. */
const LOOP_LENGTH_MAX = 32;

let shared: Buffer | undefined;

/**
 * Joins short pieces of ASCII. Concatenation would make an object for each piece, and collecting
 * and flattening those costs more than the rest of the transcoding. All instances share one
 * buffer, so the text must be taken before other code runs.
 */
export class AsciiText {
  length = 0;
  readonly #bytes: Buffer;

  constructor() {
    shared ??= Buffer.allocUnsafeSlow(LENGTH_MAX);
    this.#bytes = shared;
  }

  add(piece: string): void {
    const bytes = this.#bytes;
    const start = this.length;
    if (piece.length > LOOP_LENGTH_MAX) bytes.write(piece, start, "latin1");
    else for (let at = 0; at < piece.length; at++) bytes[start + at] = piece.charCodeAt(at);
    this.length = start + piece.length;
  }

  /** Returns the text, and begins a new one. */
  take(): string {
    assert(this.length <= LENGTH_MAX, "the text is longer than its buffer");
    const text = this.#bytes.toString("latin1", 0, this.length);
    this.length = 0;
    return text;
  }
}
