/**
 * The frames of a snapshot connection. The sender begins, and the receiver says how many bytes it
 * has. Then chunks go one way and acknowledgements the other. The sender ends with the checksum of
 * the whole.
 *
 *   begin        CBOR [id, size, message]   message: the fields of message-fields.ts
 *   resume       received 8
 *   chunk        offset 8, data
 *   acknowledge  received 8
 *   end          size 8, CRC-32C of everything 4
 *   result       accepted 1
 *   refuse       reason (UTF-8)
 */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { encodeCbor } from "../../base/cbor.ts";
import { combineCrc32c, crc32c } from "../../base/crc32c.ts";
import type { SnapshotTransfer } from "../port.ts";
import {
  BodyReader,
  type FRAME_ACKNOWLEDGE,
  FRAME_BEGIN,
  FRAME_CHUNK,
  FRAME_END,
  FRAME_HEADER_BYTES,
  FRAME_REFUSE,
  FRAME_RESULT,
  type FRAME_RESUME,
  FrameWriter,
  frameOf,
} from "./frame.ts";
import { decodeOrNull } from "./message-codec.ts";
import { fieldsOf, messageOfFields } from "./message-fields.ts";

const ID_PATTERN = /^[0-9a-f]{16,64}$/;
const REASON_LENGTH_MAX = 1024;
const OFFSET_BYTES = 8;
const CACHE_LINE_BYTES = 64;
/**
 * Position of a chunk's frame in its buffer, at which the data begins on a cache line. Some AMD
 * processors copy 15 times more slowly to an address that is 1 to 31 bytes further into its page
 * than the source.
 */
const CHUNK_FRAME_AT = CACHE_LINE_BYTES - FRAME_HEADER_BYTES - OFFSET_BYTES;

export function beginFrame({ id, sizeBytes, message }: SnapshotTransfer): Uint8Array {
  return frameOf(FRAME_BEGIN, encodeCbor([id, sizeBytes, fieldsOf(message)]));
}

export function readBegin(body: Uint8Array, from: bigint, to: bigint): SnapshotTransfer | null {
  const value = decodeOrNull(body);
  if (!Array.isArray(value) || value.length !== 3) return null;
  const [id, sizeBytes, fields] = value;
  if (typeof id !== "string" || !ID_PATTERN.test(id)) return null;
  if (!Number.isSafeInteger(sizeBytes) || sizeBytes < 0 || !Array.isArray(fields)) return null;
  const message = messageOfFields(fields, from, to);
  return message?.kind === "snapshot" ? { id, sizeBytes, message } : null;
}

export function offsetFrame(
  kind: typeof FRAME_RESUME | typeof FRAME_ACKNOWLEDGE,
  offset: number,
): Uint8Array {
  const writer = new FrameWriter(32);
  writer.begin(kind);
  writer.uint53(offset);
  writer.finish();
  return writer.done();
}

/** Returns null if the body is malformed. */
export function readOffset(body: Uint8Array): number | null {
  const reader = new BodyReader(body);
  const offset = reader.uint53();
  return reader.isAtEnd ? offset : null;
}

/**
 * Makes the frame of a chunk. `fill` writes the data into the frame itself, so that nothing is
 * copied, and returns how many bytes it wrote. The frame overwrites what `writer` holds.
 */
export function chunkFrame(
  offset: number,
  length: number,
  fill: (space: Uint8Array) => number,
  writer: FrameWriter = new FrameWriter(CACHE_LINE_BYTES + length),
): { frame: Uint8Array; data: Uint8Array } | null {
  writer.length = CHUNK_FRAME_AT;
  writer.begin(FRAME_CHUNK);
  writer.uint53(offset);
  const data = writer.space(length);
  if (fill(data) !== length) return null;
  writer.finish();
  return { frame: writer.done().subarray(CHUNK_FRAME_AT), data };
}

export function readChunk(body: Uint8Array): { offset: number; data: Uint8Array } | null {
  const reader = new BodyReader(body);
  const offset = reader.uint53();
  const data = reader.rest();
  return reader.isAtEnd && data.length > 0 ? { offset, data } : null;
}

/**
 * Returns the CRC-32C of a chunk's data without reading the data, by removing the other fields from
 * the frame's checksum. `data` must be a view of a complete frame whose checksum is correct.
 */
export function chunkChecksum(data: Uint8Array): number {
  const headBytes = FRAME_HEADER_BYTES + OFFSET_BYTES;
  const head = new Uint8Array(data.buffer, data.byteOffset - headBytes, headBytes);
  const frameChecksum = new DataView(head.buffer, head.byteOffset).getUint32(4, true);
  // Combining is an exclusive or with the shifted first checksum, so it is its own inverse.
  return combineCrc32c(crc32c(head, 0, 8), frameChecksum, data.length);
}

export function endFrame(sizeBytes: number, checksum: number): Uint8Array {
  const writer = new FrameWriter(32);
  writer.begin(FRAME_END);
  writer.uint53(sizeBytes);
  writer.uint32(checksum);
  writer.finish();
  return writer.done();
}

export function readEnd(body: Uint8Array): { sizeBytes: number; checksum: number } | null {
  const reader = new BodyReader(body);
  const sizeBytes = reader.uint53();
  const checksum = reader.uint32();
  return reader.isAtEnd ? { sizeBytes, checksum } : null;
}

export function resultFrame(accepted: boolean): Uint8Array {
  return frameOf(FRAME_RESULT, Uint8Array.of(accepted ? 1 : 0));
}

export function readResult(body: Uint8Array): boolean | null {
  return body.length === 1 && body[0]! <= 1 ? body[0] === 1 : null;
}

export function refuseFrame(reason: string): Uint8Array {
  return frameOf(FRAME_REFUSE, utf8(reason.slice(0, REASON_LENGTH_MAX)));
}

export function readRefusal(body: Uint8Array): string {
  return utf8Text(body).slice(0, REASON_LENGTH_MAX);
}
