/**
 * Reads a message from JSON, with the same result as the binary decoder: missing fields have their
 * defaults. Unknown fields are ignored, and null means that a field is missing, as in etcd. Reading
 * stops at the first error.
 */
import type { Steps } from "../../base/budget.ts";
import { ENUM_VALUES, type FieldRow } from "../generated/tables.ts";
import {
  type AnyMessage,
  camelName,
  emptyMessage,
  type MessageShape,
  type ShapeField,
  shapeOf,
} from "../message-shape.ts";
import type { RequestMeter } from "../request-meter.ts";
import {
  base64Bytes,
  enumNumber,
  INVALID,
  type Invalid,
  integerBig,
  integerNumber,
  integerRange,
} from "./json-scalars.ts";
import { type JsonScalar, type JsonText, OPEN_ARRAY, OPEN_OBJECT, QUOTE } from "./json-text.ts";

/**
 * `value`: a scalar that does not fit its field. `token`: no object where a message belongs, or no
 * array where a list belongs. `oneof`: a second field of one oneof.
 */
type IssueKind = "value" | "token" | "oneof";

/** Error of a request that is valid JSON up to this point. json-explain.ts formats it. */
export class Issue extends Error {
  override name = "Issue";
  readonly kind: IssueKind;
  /** Start of the name or value that is wrong. */
  readonly at: number;
  /** Message that has the field. */
  readonly owner: string;
  /** Field with the error; undefined for a `token`. */
  readonly row: FieldRow | undefined;

  constructor(kind: IssueKind, at: number, owner: string, row?: FieldRow) {
    super(kind);
    this.kind = kind;
    this.at = at;
    this.owner = owner;
    this.row = row;
  }
}

const LETTER_N = 0x6e;

/** Like `readMessage`, but accepts null for an empty request, as etcd 3.4 and 3.5 do. */
export function* readRequest(json: JsonText, type: string, meter: RequestMeter): Steps<AnyMessage> {
  if (json.peek() !== LETTER_N) return yield* readMessage(json, type, meter);
  json.scalar();
  return emptyMessage(shapeOf(type));
}

/**
 * Throws an Issue, the errors of JsonText, and those of the meter. `outerItems` is the number of items
 * that the enclosing lists have so far.
 */
function* readMessage(
  json: JsonText,
  type: string,
  meter: RequestMeter,
  outerItems = 0,
): Steps<AnyMessage> {
  if (json.peek() !== OPEN_OBJECT) throw new Issue("token", json.at, type);
  const shape = shapeOf(type);
  const byName = fieldsByName(shape);
  const message = emptyMessage(shape);
  // As in etcd 3.4 and 3.5, a field's last value counts, but its camel case name overrides the other one.
  const setByCamelName: ShapeField[] = [];
  let oneofField: ShapeField | null = null;
  for (let hasMore = json.enter(); hasMore; hasMore = json.nextMember()) {
    if (json.charge()) yield;
    json.skipSpace();
    const nameAt = json.at;
    const name = yield* json.name();
    const field = byName.get(name);
    if (field === undefined || (name === field.row.name && setByCamelName.includes(field))) {
      yield* json.skip();
      continue;
    }
    const { row } = field;
    if (name !== row.name && !setByCamelName.includes(field)) setByCamelName.push(field);
    if (json.peek() === LETTER_N) {
      json.scalar();
      message[row.name] = row.repeated ? [] : field.empty;
      continue;
    }
    if (row.oneof !== undefined) {
      oneofField ??= field;
      if (oneofField !== field) throw new Issue("oneof", nameAt, type, row);
    }
    if (row.repeated) message[row.name] = yield* readList(json, type, field, meter, outerItems);
    else message[row.name] = (yield* readItem(json, type, field, meter, outerItems)) ?? field.empty;
  }
  return message;
}

function* readList(
  json: JsonText,
  owner: string,
  field: ShapeField,
  meter: RequestMeter,
  outerItems: number,
): Steps<unknown[]> {
  if (json.peek() !== OPEN_ARRAY) throw new Issue("token", json.at, owner);
  const items: unknown[] = [];
  for (let hasMore = json.enter(); hasMore; hasMore = json.nextElement()) {
    if (json.charge()) yield;
    meter.countItem(owner, outerItems + items.length);
    const item = yield* readItem(json, owner, field, meter, outerItems + items.length + 1);
    // Unknown names of an enum are ignored.
    if (item !== undefined) items.push(item);
  }
  return items;
}

/** Returns undefined for the field's default. */
function* readItem(
  json: JsonText,
  owner: string,
  field: ShapeField,
  meter: RequestMeter,
  outerItems: number,
): Steps<unknown> {
  if (field.kind === "message") return yield* readMessage(json, field.detail, meter, outerItems);
  const code = json.peek();
  const { at } = json;
  let item: unknown = INVALID;
  if (code === QUOTE) {
    const text = yield* json.string();
    item = field.kind === "bytes" ? yield* base64Bytes(text) : converted(field, text);
  } else if (code === OPEN_ARRAY && field.kind === "bytes") item = yield* readByteArray(json);
  else if (code !== OPEN_OBJECT && code !== OPEN_ARRAY) item = converted(field, json.scalar());
  if (item === INVALID) throw new Issue("value", at, owner, field.row);
  return item;
}

/** Reads bytes from an array of numbers, which etcd 3.4 and 3.5 accept in place of base64. */
function* readByteArray(json: JsonText): Steps<Uint8Array | Invalid> {
  let bytes = new Uint8Array(64);
  let length = 0;
  for (let hasMore = json.enter(); hasMore; hasMore = json.nextElement()) {
    if (json.charge()) yield;
    const code = json.peek();
    if (code === QUOTE || code === OPEN_OBJECT || code === OPEN_ARRAY) return INVALID;
    const byte = json.scalar();
    if (typeof byte !== "number" || byte !== (byte & 0xff)) return INVALID;
    if (length === bytes.length) {
      const larger = new Uint8Array(2 * length);
      larger.set(bytes);
      bytes = larger;
    }
    bytes[length++] = byte;
  }
  return bytes.slice(0, length);
}

function converted({ kind, detail, row }: ShapeField, value: JsonScalar | string): unknown {
  switch (kind) {
    case "bytes":
      return INVALID;
    case "string":
      return typeof value === "string" ? value : INVALID;
    case "bool":
      return typeof value === "boolean" ? value : INVALID;
    case "enum":
      return enumNumber(value, ENUM_VALUES[detail]!);
    case "big":
      return integerBig(value, integerRange(detail));
    default: {
      const range = integerRange(kind);
      const number = integerNumber(value, range);
      return row.exact && !Number.isSafeInteger(number) ? integerBig(value, range) : number;
    }
  }
}

const namedFields = new Map<MessageShape, Map<string, ShapeField>>();

/** Returns the fields of a message by both of their names in JSON. */
function fieldsByName(shape: MessageShape): ReadonlyMap<string, ShapeField> {
  let byName = namedFields.get(shape);
  if (byName === undefined) {
    byName = new Map();
    for (const field of shape.fields) {
      byName.set(camelName(field.row.name), field).set(field.row.name, field);
    }
    namedFields.set(shape, byName);
  }
  return byName;
}
