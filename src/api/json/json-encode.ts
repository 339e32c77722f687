/**
 * Transcodes messages from protobuf to JSON, byte for byte like etcd's gateway: names of the .proto
 * file, without defaults, 64-bit integers as strings, bytes as base64, enums by name. Unary
 * responses have a space after commas, as in the reference build. Lines of streams have none, and
 * escape characters of HTML.
 *
 * No objects are created for the messages, and the text is produced in short parts, so a response
 * of any size costs little memory beyond its encoded form.
 */
import { budget, type Steps } from "../../base/budget.ts";
import { utf8Text } from "../../base/bytes.ts";
import { ENUM_VALUES } from "../generated/tables.ts";
import {
  isVarint,
  LENGTH_DELIMITED,
  type MessageShape,
  type ShapeField,
  shapeOf,
} from "../message-shape.ts";
import type { PieceReader } from "../protobuf/piece-reader.ts";
import { readScalar } from "../protobuf/stepwise-decode.ts";
import { AsciiText } from "./ascii-text.ts";

interface JsonStyle {
  readonly comma: string;
  readonly quote: (text: string) => string;
  /** Text before and after the message. */
  readonly before: string;
  readonly after: string;
}

/** Message that has been opened in the output and is not closed yet. */
interface OpenMessage {
  readonly shape: MessageShape;
  readonly end: number;
  /** Field that was written last. The items of a list follow one another. */
  last: ShapeField | null;
}

/** Place of some encoded fields within their message. */
export interface Section {
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

const WHOLE: Section = { isFirst: true, isLast: true };

/** Length from which the collected text is passed on. */
const PART_LENGTH = 2048;
/** Bytes that are converted to base64 at once. A multiple of three needs no padding. */
const BASE64_BYTES = 3 * 8192;
/** Budget units for measuring one character that is not base64. */
const MEASURED_CHARACTER_UNITS = 1 / 64;

const RESPONSE_STYLE: JsonStyle = { comma: ", ", quote: plainText, before: "", after: "" };
const LINE_STYLE: JsonStyle = {
  comma: ",",
  quote: htmlSafeText,
  before: '{"result":',
  after: "}\n",
};

/** Encodes the response of a unary call in parts. */
export function encodeJson(type: string, reader: PieceReader): Generator<string, void> {
  return transcode(type, reader, RESPONSE_STYLE, WHOLE);
}

/** Encodes one line of a stream in parts, or the section of a line that `StreamCall.sendPart` got. */
export function encodeJsonLine(
  type: string,
  reader: PieceReader,
  section: Section = WHOLE,
): Generator<string, void> {
  return transcode(type, reader, LINE_STYLE, section);
}

/** Returns the size in bytes of the text that `encodeJson` produces. */
export function measureJson(type: string, reader: PieceReader): Steps<number> {
  return measure(type, reader, RESPONSE_STYLE, WHOLE);
}

/** Returns the size in bytes of the text that `encodeJsonLine` produces. */
export function measureJsonLine(
  type: string,
  reader: PieceReader,
  section: Section,
): Steps<number> {
  return measure(type, reader, LINE_STYLE, section);
}

function* measure(
  type: string,
  reader: PieceReader,
  style: JsonStyle,
  section: Section,
): Steps<number> {
  const size = { bytes: 0 };
  for (const text of transcode(type, reader, style, section, size)) {
    size.bytes += Buffer.byteLength(text);
    budget.spend(text.length * MEASURED_CHARACTER_UNITS);
    if (budget.isSpent()) yield;
  }
  return size.bytes;
}

/** If `omitted` is given, base64 is left out of the text, and its size is added there instead. */
function* transcode(
  type: string,
  reader: PieceReader,
  style: JsonStyle,
  { isFirst, isLast }: Section,
  omitted: { bytes: number } | null = null,
): Generator<string, void> {
  const outer: OpenMessage[] = [];
  const shape = shapeOf(type);
  // Later sections continue a list, and no message that is sent in sections has more than one.
  const last = isFirst ? null : shape.fields.find(({ row }) => row.repeated)!;
  let open: OpenMessage | undefined = { shape, end: reader.byteCount, last };
  const out = new AsciiText();
  if (isFirst) out.add(`${style.before}{`);
  while (open !== undefined) {
    if (out.length >= PART_LENGTH) yield out.take();
    if (reader.position >= open.end) {
      if (!isLast && outer.length === 0) return yield out.take();
      out.add(open.last?.row.repeated ? "]}" : "}");
      open = outer.pop();
      continue;
    }
    const tag = reader.varint();
    const field: ShapeField | undefined = open.shape.byTag.get(tag);
    if (field === undefined) {
      reader.skip(tag);
      continue;
    }
    if ((tag & 7) !== LENGTH_DELIMITED) {
      const value = readNumber(reader, field);
      if (value === field.empty && !field.row.repeated) continue;
      addLead(out, open, field, style);
      addNumber(out, field, value);
      continue;
    }
    const end = reader.lengthEnd();
    const length = end - reader.position;
    if (field.kind === "message") {
      addLead(out, open, field, style);
      out.add("{");
      outer.push(open);
      open = { shape: shapeOf(field.detail), end, last: null };
    } else if (isVarint(field)) {
      while (reader.position < end) {
        if (out.length >= PART_LENGTH) yield out.take();
        addLead(out, open, field, style);
        addNumber(out, field, readNumber(reader, field));
      }
    } else if (length > 0 || field.row.repeated || field.empty === undefined) {
      addLead(out, open, field, style);
      if (field.kind === "string") {
        yield out.take() + style.quote(utf8Text(reader.take(length)));
        continue;
      }
      out.add('"');
      if (omitted !== null) {
        omitted.bytes += 4 * Math.ceil(length / 3);
        reader.discard(length);
      }
      while (end - reader.position > BASE64_BYTES) {
        yield out.take() + reader.base64(BASE64_BYTES);
      }
      out.add(reader.base64(end - reader.position));
      out.add('"');
    }
  }
  yield out.take() + style.after;
}

/** Adds the text before a value of the field: the end of the previous one, and the name. */
function addLead(out: AsciiText, open: OpenMessage, field: ShapeField, style: JsonStyle): void {
  const { last } = open;
  const { name, repeated } = field.row;
  if (last?.row.repeated && last !== field) out.add("]");
  if (last !== null) out.add(style.comma);
  if (last === field && repeated) return;
  open.last = field;
  out.add('"');
  out.add(name);
  out.add(repeated ? '":[' : '":');
}

function readNumber(reader: PieceReader, field: ShapeField): unknown {
  const number = reader.number();
  return readScalar(number, field, number.bytes.length);
}

function addNumber(out: AsciiText, { kind, detail }: ShapeField, value: unknown): void {
  const name = kind === "enum" ? enumName(detail, value) : undefined;
  const isQuoted = name !== undefined || kind === "int64" || kind === "uint64" || kind === "big";
  if (isQuoted) out.add('"');
  out.add(name ?? String(value));
  if (isQuoted) out.add('"');
}

function enumName(type: string, value: unknown): string | undefined {
  const values = ENUM_VALUES[type]!;
  return Object.keys(values).find((name) => values[name] === value);
}

function plainText(text: string): string {
  return JSON.stringify(text);
}

function htmlSafeText(text: string): string {
  return JSON.stringify(text).replace(
    /[<>&\u2028\u2029]/g,
    (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Encodes an error as a body. etcd 3.4 and 3.5 repeat the message in `error`, which their clients read. */
export function encodeJsonError(
  code: number,
  message: string,
  details?: readonly object[],
): string {
  const quoted = plainText(message);
  const text = message === "" ? "" : `, "error":${quoted}, "message":${quoted}`;
  return `{"code":${code}${text}${details ? `, "details":${JSON.stringify(details)}` : ""}}`;
}

/** Encodes the line that ends a stream with an error. The last three fields are those of etcd 3.4 and 3.5. */
export function encodeJsonErrorLine(
  code: number,
  message: string,
  status: number,
  statusText: string,
): string {
  const text = message === "" ? "" : `,"message":${htmlSafeText(message)}`;
  const legacy = `"grpc_code":${code},"http_code":${status},"http_status":"${statusText}"`;
  return `{"error":{"code":${code}${text},${legacy}}}\n`;
}
