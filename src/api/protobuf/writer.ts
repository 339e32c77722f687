/**
 * Writes protobuf's binary format into a growing buffer, whose owner resets `position`. The length
 * of a nested message is written after it: one byte is reserved, and the message moves if the
 * length needs more.
 */
import { copyRange, TWO_32 } from "../../base/bytes.ts";

const INITIAL_BYTES = 512;
const TWO_63 = 2 ** 63;
const encoder = new TextEncoder();

export class ProtoWriter {
  bytes: Uint8Array;
  position = 0;

  constructor(initialBytes = INITIAL_BYTES) {
    this.bytes = new Uint8Array(initialBytes);
  }

  /** Makes room for `count` more bytes. May replace `bytes`. */
  reserve(count: number): void {
    const needed = this.position + count;
    if (needed <= this.bytes.length) return;
    let size = this.bytes.length * 2;
    while (size < needed) size *= 2;
    const grown = new Uint8Array(size);
    grown.set(
      this.position === this.bytes.length ? this.bytes : this.bytes.subarray(0, this.position),
    );
    this.bytes = grown;
  }

  /** Returns a copy of the written bytes. */
  finish(): Uint8Array {
    return this.bytes.slice(0, this.position);
  }

  reset(): void {
    this.position = 0;
  }

  /** Writes an unsigned integer below 2^32, such as a tag, a length, an enum or a boolean. */
  varint32(value: number): void {
    this.reserve(5);
    const bytes = this.bytes;
    let position = this.position;
    while (value > 0x7f) {
      bytes[position++] = (value & 0x7f) | 0x80;
      value >>>= 7;
    }
    bytes[position++] = value;
    this.position = position;
  }

  /**
   * Writes a 64-bit integer from a number. 2^63 is written as the largest signed integer, because
   * clients send that as "no bound".
   */
  int64(value: number): void {
    if (value >= 0 && value < TWO_32) {
      this.varint32(value);
      return;
    }
    if (value >= TWO_63) {
      this.#halves(0xffffffff, 0x7fffffff);
      return;
    }
    const high = Math.floor(value / TWO_32);
    this.#halves((value - high * TWO_32) >>> 0, high >>> 0);
  }

  exactInt64(value: number | bigint): void {
    if (typeof value === "number") this.int64(value);
    else this.bigInt64(value);
  }

  /** Writes a 64-bit integer from a bigint. */
  bigInt64(value: bigint): void {
    const bits = BigInt.asUintN(64, value);
    this.#halves(Number(bits & 0xffffffffn), Number(bits >> 32n));
  }

  /** Writes the bits of an unsigned 64-bit integer, the lowest first. */
  fixed64(value: bigint): void {
    this.reserve(8);
    const { buffer, byteOffset } = this.bytes;
    new DataView(buffer, byteOffset + this.position, 8).setBigUint64(0, value, true);
    this.position += 8;
  }

  #halves(low: number, high: number): void {
    this.reserve(10);
    const bytes = this.bytes;
    let position = this.position;
    while (high !== 0) {
      bytes[position++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    while (low > 0x7f) {
      bytes[position++] = (low & 0x7f) | 0x80;
      low >>>= 7;
    }
    bytes[position++] = low;
    this.position = position;
  }

  /** Writes a tag, the length and the bytes. */
  bytesField(tag: number, value: Uint8Array): void {
    const length = value.length;
    this.reserve(length + 10);
    this.varint32(tag);
    this.varint32(length);
    this.raw(value);
  }

  /** Writes a tag, the length and the text as UTF-8. */
  stringField(tag: number, value: string): void {
    this.reserve(value.length * 3 + 10);
    this.varint32(tag);
    const start = this.beginNested();
    const { written } = encoder.encodeInto(value, this.bytes.subarray(this.position));
    this.position += written;
    this.endNested(start);
  }

  /** Writes encoded fields. */
  raw(value: Uint8Array): void {
    this.part(value, 0, value.length);
  }

  /** Writes bytes[start, end) of encoded fields. */
  part(bytes: Uint8Array, start: number, end: number): void {
    this.reserve(end - start);
    copyRange(bytes, start, end, this.bytes, this.position);
    this.position += end - start;
  }

  /** Starts a nested message after its tag. The result must be passed to `endNested`. */
  beginNested(): number {
    this.reserve(1);
    return this.position++;
  }

  endNested(start: number): void {
    const length = this.position - start - 1;
    if (length < 0x80) {
      this.bytes[start] = length;
      return;
    }
    const extra = length < 0x4000 ? 1 : length < 0x200000 ? 2 : length < 0x10000000 ? 3 : 4;
    this.reserve(extra);
    this.bytes.copyWithin(start + 1 + extra, start + 1, this.position);
    const end = this.position + extra;
    this.position = start;
    this.varint32(length);
    this.position = end;
  }
}

/** Encodes one message into new memory. */
export function encoded<Message>(
  encode: (writer: ProtoWriter, message: Message) => void,
  message: Message,
): Uint8Array {
  const writer = new ProtoWriter();
  encode(writer, message);
  return writer.finish();
}
