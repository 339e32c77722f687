/**
 * Decodes the responses to ranges and transactions from protobuf. The generated decoders and their reader would be too
 * large for the fetch build. These messages have no strings, and only their IDs can be negative or exceed 53 bits.
 */
import { type AnyMessage, emptyMessage, shapeOf } from "../../api/index.ts";

/** Returns the message that follows its length in `bytes`, or undefined if they are incomplete or corrupt. */
export function fromProtobuf(type: string, bytes: Uint8Array): AnyMessage | undefined {
  let at = 0;

  function readVarint(): number {
    let value = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = bytes[at++]!;
      value += (byte & 127) * factor;
      if (!(byte > 127)) return value;
    }
  }

  function readMessage(name: string, end: number): AnyMessage {
    const shape = shapeOf(name);
    const message = emptyMessage(shape);
    while (at < end && at < bytes.length) {
      const tag = readVarint();
      const field = shape.byTag.get(tag);
      const start = at;
      const number = readVarint();
      let value: unknown = number;
      if (field?.kind === "message") value = readMessage(field.detail, at + number);
      else if (tag & 7) {
        value = bytes.slice(at, at + number);
        at += number;
      } else if (field?.kind === "bool") value = number > 0;
      else if (field?.kind === "big") {
        const bits = bytes
          .slice(start, at)
          .reduceRight((high, byte) => high * 128n + BigInt(byte & 127), 0n);
        value = BigInt[field.detail === "int64" ? "asIntN" : "asUintN"](64, bits);
      }
      if (field?.row.repeated) (message[field.row.name] as unknown[]).push(value);
      else if (field) message[field.row.name] = value;
    }
    // This position ends all loops, and makes the result invalid.
    if (at !== end) at = Number.POSITIVE_INFINITY;
    return message;
  }

  const message = readMessage(type, readVarint() + at);
  return at === bytes.length && message.header ? message : undefined;
}
