import { budget, type Steps } from "../../base/budget.ts";

/** Number of bytes that are split in one step. */
const PART_BYTES = 32 * 1024;

/** Cuts a chunk into parts for `pushBytes`. A message of a WebSocket can have megabytes. */
export function* splitterParts(chunk: Uint8Array): Generator<Uint8Array, void> {
  for (let at = 0; at < chunk.length; at += PART_BYTES) yield chunk.subarray(at, at + PART_BYTES);
}

/**
 * Cuts a text that comes in parts into JSON objects, without parsing them. As in etcd, anything but
 * white space between objects ends the stream.
 */
export class JsonSplitter {
  readonly #lengthMax: number;
  readonly #decoder = new TextDecoder();
  /** Parts of the object that is not complete yet. */
  #parts: string[] = [];
  #length = 0;
  #depth = 0;
  #inString = false;
  #escaped = false;
  /**
   * True if nothing more is accepted: the text was no sequence of objects, or an object was too
   * long.
   */
  ended = false;

  constructor(lengthMax: number) {
    this.#lengthMax = lengthMax;
  }

  /** Length of the incomplete object. */
  get waitingLength(): number {
    return this.#length;
  }

  /** Like `push`, for UTF-8 that may end within a character. */
  *pushBytes(part: Uint8Array): Steps<string[]> {
    const objects = this.push(this.#decoder.decode(part, { stream: true }));
    budget.spend(part.length / 128 + objects.length / 8);
    if (budget.isSpent()) yield;
    return objects;
  }

  /** Adds text. Returns the objects that are complete now. */
  push(part: string): string[] {
    const objects: string[] = [];
    let start = 0;
    for (let at = 0; at < part.length && !this.ended; at++) {
      const code = part.charCodeAt(at);
      if (this.#depth === 0) {
        if (code === 0x7b) {
          start = at;
          this.#depth = 1;
        } else if (code !== 32 && code !== 10 && code !== 13 && code !== 9) {
          this.ended = true;
        }
      } else if (this.#closes(code)) {
        objects.push(this.#parts.join("") + part.slice(start, at + 1));
        this.#parts = [];
        this.#length = 0;
      }
    }
    if (this.#depth > 0 && !this.ended) this.#keep(part.slice(start));
    return objects;
  }

  #keep(rest: string): void {
    this.#length += rest.length;
    if (this.#length > this.#lengthMax) {
      this.ended = true;
      this.#parts = [];
      this.#length = 0;
      return;
    }
    this.#parts.push(rest);
  }

  /** Looks at one character within an object. Returns true if it was the last one. */
  #closes(code: number): boolean {
    if (this.#inString) {
      if (this.#escaped) this.#escaped = false;
      else if (code === 0x5c) this.#escaped = true;
      else if (code === 0x22) this.#inString = false;
      return false;
    }
    if (code === 0x22) this.#inString = true;
    else if (code === 0x7b || code === 0x5b) this.#depth++;
    else if (code === 0x7d || code === 0x5d) return --this.#depth === 0;
    return false;
  }
}
