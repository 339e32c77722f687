/**
 * Turns raft's messages into frames, and back. A connection belongs to one sender and one receiver,
 * so `from` and `to` are not sent. Messages with entries or proposals have a layout of their own,
 * so that their data is copied only once. Every other message is a CBOR array [tag, term,
 * ...fields]. A tag never changes its meaning. A new field may only follow the others, together
 * with a new protocol number (hello.ts).
 *
 *   append   term 8, previous index 8, previous term 8, commit 8, count 4,
 *            then for each entry: term 8, kind 1, bytes 4, data
 *   propose  term 8, count 4, then for each proposal: kind 1, bytes 4, data
 *
 * The entries of an append are contiguous: the first one follows the previous index. Decoded
 * messages may be views of the bytes of the frame. Bytes that are no message give null.
 */
import { assert } from "../../base/assert.ts";
import { CborError, type CborValue, decodeCbor, encodeCbor } from "../../base/cbor.ts";
import type { Entry, Message, Proposal } from "../../raft/index.ts";
import type { Lane } from "../port.ts";
import {
  BodyReader,
  FRAME_APPEND,
  FRAME_MESSAGE,
  FRAME_PROPOSE,
  type FrameWriter,
} from "./frame.ts";
import { readIntegerArray, writeIntegerArray } from "./integer-array.ts";
import { type ColdMessage, fieldsOf, messageOfFields } from "./message-fields.ts";

type Append = Extract<Message, { kind: "append" }>;
type Propose = Extract<Message, { kind: "propose" }>;

/**
 * The most entries of one append, and the most proposals of one message. Raft sends fewer, because
 * it counts 24 bytes for each entry besides its data, up to 1 MiB. Without this bound, empty
 * entries would cost the receiver far more memory than the sender.
 */
const ITEMS_MAX = 65_536;

const APPEND_BYTES = 36;
const ENTRY_BYTES = 13;
const PROPOSE_BYTES = 12;
const PROPOSAL_BYTES = 5;

/** Returns the lane of a message. Even an empty append is bulk, because appends must keep their order. */
export function laneOf(message: Message): Lane {
  return message.kind === "append" || message.kind === "propose" ? "bulk" : "urgent";
}

/** The approximate size of a message in a frame. */
export function messageBytes(message: Message): number {
  if (message.kind === "append") {
    let bytes = APPEND_BYTES + message.entries.length * ENTRY_BYTES;
    for (let i = 0; i < message.entries.length; i++) bytes += message.entries[i]!.data.length;
    return bytes;
  }
  if (message.kind === "propose") {
    let bytes = PROPOSE_BYTES + message.proposals.length * PROPOSAL_BYTES;
    for (let i = 0; i < message.proposals.length; i++) bytes += message.proposals[i]!.data.length;
    return bytes;
  }
  return 64;
}

/** Adds the message to the writer as one frame. */
export function writeMessage(message: Message, writer: FrameWriter): void {
  if (message.kind === "append") writeAppend(message, writer);
  else if (message.kind === "propose") writePropose(message, writer);
  else {
    writer.begin(FRAME_MESSAGE);
    const fields = fieldsOf(message);
    if (!writeIntegerArray(fields, writer)) writer.put(encodeCbor(fields));
    writer.finish();
  }
}

/** Returns null if the kind or the body is not that of a message. */
export function readMessage(
  kind: number,
  body: Uint8Array,
  from: bigint,
  to: bigint,
): Message | null {
  if (kind === FRAME_APPEND) return readAppend(body, from, to);
  if (kind === FRAME_PROPOSE) return readPropose(body, from, to);
  return kind === FRAME_MESSAGE ? decodeMessage(body, from, to) : null;
}

function decodeMessage(body: Uint8Array, from: bigint, to: bigint): ColdMessage | null {
  const value = readIntegerArray(body) ?? decodeOrNull(body);
  return Array.isArray(value) ? messageOfFields(value, from, to) : null;
}

/** Returns null for the CBOR value null, and for bytes that are not CBOR. */
export function decodeOrNull(bytes: Uint8Array): CborValue {
  try {
    return decodeCbor(bytes);
  } catch (error) {
    if (error instanceof CborError) return null;
    throw error;
  }
}

function writeAppend(message: Append, writer: FrameWriter): void {
  const { entries, previousIndex } = message;
  writer.begin(FRAME_APPEND);
  writer.uint53(message.term);
  writer.uint53(previousIndex);
  writer.uint53(message.previousTerm);
  writer.uint53(message.commit);
  writer.uint32(entries.length);
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!;
    if (entry.index !== previousIndex + 1 + i) {
      assert(false, `entry ${entry.index} is at place ${i} behind ${previousIndex}`);
    }
    writer.uint53(entry.term);
    writer.uint8(entry.kind);
    writer.uint32(entry.data.length);
    writer.put(entry.data);
  }
  writer.finish();
}

function readAppend(body: Uint8Array, from: bigint, to: bigint): Append | null {
  const reader = new BodyReader(body);
  const term = reader.uint53();
  const previousIndex = reader.uint53();
  const previousTerm = reader.uint53();
  const commit = reader.uint53();
  const count = reader.uint32();
  if (!reader.isWhole || count > ITEMS_MAX || count * ENTRY_BYTES > reader.remaining) return null;
  if (!Number.isSafeInteger(previousIndex + count)) return null;
  const entries: Entry[] = [];
  for (let i = 0; i < count; i++) {
    const entryTerm = reader.uint53();
    const kind = reader.uint8();
    const data = reader.take(reader.uint32());
    if (!reader.isWhole) return null;
    entries.push({ term: entryTerm, index: previousIndex + 1 + i, kind, data });
  }
  if (!reader.isAtEnd) return null;
  return { kind: "append", from, to, term, previousIndex, previousTerm, commit, entries };
}

function writePropose(message: Propose, writer: FrameWriter): void {
  const { proposals } = message;
  writer.begin(FRAME_PROPOSE);
  writer.uint53(message.term);
  writer.uint32(proposals.length);
  for (let i = 0; i < proposals.length; i++) {
    const { kind, data } = proposals[i]!;
    writer.uint8(kind);
    writer.uint32(data.length);
    writer.put(data);
  }
  writer.finish();
}

function readPropose(body: Uint8Array, from: bigint, to: bigint): Propose | null {
  const reader = new BodyReader(body);
  const term = reader.uint53();
  const count = reader.uint32();
  if (!reader.isWhole || count > ITEMS_MAX || count * PROPOSAL_BYTES > reader.remaining) {
    return null;
  }
  const proposals: Proposal[] = [];
  for (let i = 0; i < count; i++) {
    const kind = reader.uint8();
    const data = reader.take(reader.uint32());
    if (!reader.isWhole) return null;
    proposals.push({ kind, data });
  }
  return reader.isAtEnd ? { kind: "propose", from, to, term, proposals } : null;
}
