/** Describes the fields of messages for the codecs that work from the generated tables. */
import { EMPTY_BYTES } from "../base/bytes.ts";
import { type FieldRow, MESSAGE_FIELDS } from "./generated/tables.ts";

export interface ShapeField {
  readonly row: FieldRow;
  /** First part of the row's type: a protobuf scalar, `big`, `enum` or `message`. */
  readonly kind: string;
  /** Second part of the row's type, such as the name of the message. */
  readonly detail: string;
  /** Value of a field that is absent and not repeated. */
  readonly empty: unknown;
}

export interface MessageShape {
  readonly type: string;
  readonly fields: readonly ShapeField[];
  /** Fields by their tag in the binary format. Repeated numbers also have their packed tag. */
  readonly byTag: ReadonlyMap<number, ShapeField>;
}

export type AnyMessage = Record<string, unknown>;

/** Wire type of fields that have a length. */
export const LENGTH_DELIMITED = 2;

const EMPTY_VALUES: Readonly<Record<string, unknown>> = {
  message: undefined,
  bytes: EMPTY_BYTES,
  string: "",
  bool: false,
  big: 0n,
};

const shapes = new Map<string, MessageShape>();

export function shapeOf(type: string): MessageShape {
  let shape = shapes.get(type);
  if (shape === undefined) {
    const fields = MESSAGE_FIELDS[type]!.map(fieldOf);
    const byTag = new Map<number, ShapeField>();
    for (const field of fields) {
      const { number, repeated } = field.row;
      if (isVarint(field)) byTag.set(number * 8, field);
      if (repeated || !isVarint(field)) byTag.set(number * 8 + LENGTH_DELIMITED, field);
    }
    shape = { type, fields, byTag };
    shapes.set(type, shape);
  }
  return shape;
}

/** Returns a message whose fields all have their defaults. */
export function emptyMessage({ fields }: MessageShape): AnyMessage {
  const message: AnyMessage = {};
  for (const { row, empty } of fields) {
    if (!row.optional) message[row.name] = row.repeated ? [] : empty;
  }
  return message;
}

export function isVarint({ kind }: ShapeField): boolean {
  return kind !== "message" && kind !== "bytes" && kind !== "string";
}

/** Converts a name to lower camel case: range_end becomes rangeEnd. */
export function camelName(name: string): string {
  return name.replace(/_([a-zA-Z0-9])/g, (_, letter: string) => letter.toUpperCase());
}

function fieldOf(row: FieldRow): ShapeField {
  const [kind, detail = ""] = row.type.split(":") as [string, string?];
  const empty = kind in EMPTY_VALUES ? EMPTY_VALUES[kind] : 0;
  return { row, kind, detail, empty: row.oneof === undefined && !row.optional ? empty : undefined };
}
