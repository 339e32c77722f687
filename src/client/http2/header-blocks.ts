/**
 * Header blocks that a server sends, joined and decoded. Answers repeat themselves: while the header table stands
 * still, equal bytes are equal headers, and the last few blocks are found by comparing a few bytes.
 */
import { HeaderList, HpackDecoder, HpackResult } from "../../api/http2/index.ts";
import type { Headers } from "./status.ts";

const TABLE_BYTES = 4096;
const LIST_BYTES_MAX = 1 << 20;
const REMEMBERED_BLOCKS = 4;
const REMEMBERED_BYTES_MAX = 256;

interface RememberedBlock {
  readonly bytes: Buffer;
  readonly generation: number;
  readonly headers: Headers;
}

export class HeaderBlocks {
  readonly #decoder = new HpackDecoder(TABLE_BYTES, LIST_BYTES_MAX);
  readonly #remembered: RememberedBlock[] = [];
  #next = 0;
  #parts: Buffer[] = [];
  #partBytes = 0;

  /**
   * Keeps the beginning of a block that continues in another frame. Returns false if the block is
   * too large.
   */
  keep(bytes: Buffer, start: number, end: number): boolean {
    this.#parts.push(Buffer.from(bytes.subarray(start, end)));
    this.#partBytes += end - start;
    return this.#partBytes <= LIST_BYTES_MAX;
  }

  /** Decodes a block whose last part is bytes[start, end). Returns null if it is damaged. */
  decode(bytes: Buffer, start: number, end: number): Headers | null {
    if (this.#parts.length === 0) return this.#find(bytes, start, end);
    this.keep(bytes, start, end);
    const whole = Buffer.concat(this.#parts);
    this.#parts = [];
    this.#partBytes = 0;
    return this.#find(whole, 0, whole.length);
  }

  #find(bytes: Buffer, start: number, end: number): Headers | null {
    const { generation } = this.#decoder;
    for (const block of this.#remembered) {
      if (block.generation === generation && isSame(block.bytes, bytes, start, end)) {
        return block.headers;
      }
    }
    const list = new HeaderList();
    if (this.#decoder.decode(bytes, start, end, list) !== HpackResult.Ok) return null;
    const headers: Record<string, string> = {};
    for (let i = 0; i < list.fields.length; i += 2) headers[list.fields[i]!] = list.fields[i + 1]!;
    if (this.#decoder.generation === generation && end - start <= REMEMBERED_BYTES_MAX) {
      const copy = Buffer.from(bytes.subarray(start, end));
      this.#remembered[this.#next] = { bytes: copy, generation, headers };
      this.#next = (this.#next + 1) % REMEMBERED_BLOCKS;
    }
    return headers;
  }
}

function isSame(known: Buffer, bytes: Buffer, start: number, end: number): boolean {
  if (known.length !== end - start) return false;
  for (let i = 0; i < known.length; i++) if (known[i] !== bytes[start + i]) return false;
  return true;
}
