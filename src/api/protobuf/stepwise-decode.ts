/**
 * Decodes requests that have too many fields for one step. The result and the errors are those of
 * the generated decoders, which are faster but cannot pause.
 */
import { budget, type Steps } from "../../base/budget.ts";
import {
  type AnyMessage,
  emptyMessage,
  isVarint,
  LENGTH_DELIMITED,
  type MessageShape,
  type ShapeField,
  shapeOf,
} from "../message-shape.ts";
import type { RequestMeter } from "../request-meter.ts";
import { ProtoError, ProtoReader } from "./reader.ts";

/** Budget units for decoding one field. */
export const FIELD_UNITS = 0.15;

const START_GROUP = 3;
const END_GROUP = 4;

const counter = new ProtoReader();

/**
 * Counts the fields of a message and of all messages in it, without creating objects. It stops
 * above `countMax`, and returns Infinity for bytes whose cost it cannot tell.
 */
export function countFields(
  type: string,
  bytes: Uint8Array,
  start: number,
  end: number,
  countMax: number,
): number {
  counter.reset(bytes, start);
  try {
    return countUpTo(shapeOf(type), end, countMax);
  } catch (error) {
    if (error instanceof ProtoError) return Number.POSITIVE_INFINITY;
    throw error;
  }
}

/** Counts the fields of a message without those of the messages in it. It stops at `countMax` or at malformed bytes. */
export function countOuterFields(
  bytes: Uint8Array,
  start: number,
  end: number,
  countMax: number,
): number {
  counter.reset(bytes, start);
  let count = 0;
  try {
    for (; counter.position < end && count < countMax; count++) {
      const tag = counter.tag(end);
      if ((tag & 7) === START_GROUP) break;
      counter.skip(tag, end);
    }
  } catch (error) {
    if (!(error instanceof ProtoError)) throw error;
  }
  return count;
}

function countUpTo(shape: MessageShape, end: number, countMax: number): number {
  let count = 0;
  while (counter.position < end && count <= countMax) {
    const tag = counter.tag(end);
    if ((tag & 7) === START_GROUP) return Number.POSITIVE_INFINITY;
    const field = shape.byTag.get(tag);
    count++;
    if (field?.kind === "message") {
      const stop = counter.lengthEnd(end);
      counter.enter();
      count += countUpTo(shapeOf(field.detail), stop, countMax - count);
      counter.leave();
    } else {
      const { position } = counter;
      counter.skip(tag, end);
      // Each byte of a packed list may be an item.
      if (field !== undefined && isPacked(field, tag)) count += counter.position - position;
    }
  }
  return count;
}

/** Throws a ProtoError for malformed bytes, and the EtcdError of the meter. */
export function decodeInSteps(
  type: string,
  bytes: Uint8Array,
  meter: Pick<RequestMeter, "countItem">,
): Steps<object> {
  const reader = new ProtoReader();
  reader.reset(bytes, 0);
  return readMessage(reader, shapeOf(type), bytes.length, meter, 0);
}

function* readMessage(
  reader: ProtoReader,
  shape: MessageShape,
  end: number,
  meter: Pick<RequestMeter, "countItem">,
  outerItems: number,
): Steps<AnyMessage> {
  const message = emptyMessage(shape);
  /** Field of the message's oneof that is set. No message has more than one oneof. */
  let chosen: ShapeField | null = null;
  while (reader.position < end) {
    budget.spend(FIELD_UNITS);
    if (budget.isSpent()) yield;
    const tag = reader.tag(end);
    const field = shape.byTag.get(tag);
    if (field === undefined) {
      if ((tag & 7) === START_GROUP) yield* skipGroup(reader, tag, end);
      else reader.skip(tag, end);
      continue;
    }
    const { name, repeated, oneof } = field.row;
    const list = repeated ? (message[name] as unknown[]) : null;
    if (list !== null && isPacked(field, tag)) {
      for (const stop = reader.lengthEnd(end); reader.position < stop;) {
        meter.countItem(shape.type, list.length);
        list.push(readScalar(reader, field, stop));
        budget.spend(FIELD_UNITS);
        if (budget.isSpent()) yield;
      }
      continue;
    }
    if (list !== null) meter.countItem(shape.type, outerItems + list.length);
    let value: unknown;
    if (field.kind === "message") {
      const stop = reader.lengthEnd(end);
      reader.enter();
      budget.spend(2 * FIELD_UNITS);
      const items = outerItems + (list === null ? 0 : list.length + 1);
      value = yield* readMessage(reader, shapeOf(field.detail), stop, meter, items);
      reader.leave();
    } else value = readScalar(reader, field, end);
    if (oneof !== undefined) {
      if (chosen !== null) message[chosen.row.name] = undefined;
      chosen = field;
    }
    if (list === null) message[name] = value;
    else list.push(value);
  }
  return message;
}

function* skipGroup(reader: ProtoReader, startTag: number, end: number): Steps<void> {
  reader.enter();
  for (;;) {
    budget.spend(FIELD_UNITS);
    if (budget.isSpent()) yield;
    const tag = reader.tag(end);
    if ((tag & 7) === END_GROUP) {
      if (tag >>> 3 !== startTag >>> 3) throw new ProtoError("mismatching end group marker");
      break;
    }
    if ((tag & 7) === START_GROUP) yield* skipGroup(reader, tag, end);
    else reader.skip(tag, end);
  }
  reader.leave();
}

function isPacked(field: ShapeField, tag: number): boolean {
  return (tag & 7) === LENGTH_DELIMITED && isVarint(field);
}

/** Reads the value of a field that is not a message. */
export function readScalar(
  reader: ProtoReader,
  { kind, detail, row }: ShapeField,
  end: number,
): unknown {
  switch (kind) {
    case "bytes":
      return reader.byteString(end);
    case "string":
      return reader.text(end);
    case "bool":
      return reader.bool(end);
    case "int64":
      return row.exact ? reader.exactInt64(end) : reader.int64(end);
    case "uint64":
      return reader.uint64(end);
    case "uint32":
      return reader.varint32(end);
    case "big":
      return detail === "int64" ? reader.bigInt64(end) : reader.bigUint64(end);
    default:
      return reader.int32(end);
  }
}
