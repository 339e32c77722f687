/** Computes the size that a decoded request has in protobuf, in steps and without encoding it. */
import { budget, type Steps } from "../../base/budget.ts";
import { type AnyMessage, isVarint, type ShapeField, shapeOf } from "../message-shape.ts";
import { FIELD_UNITS } from "./stepwise-decode.ts";

/** Size of a negative number, which is sent as 64 bits. */
const NEGATIVE_BYTES = 10;

export function* encodedSize(type: string, message: object): Steps<number> {
  const { fields } = shapeOf(type);
  budget.spend(FIELD_UNITS * (1 + fields.length / 4));
  if (budget.isSpent()) yield;
  let size = 0;
  for (const field of fields) {
    const { name, number, repeated } = field.row;
    const value = (message as AnyMessage)[name];
    if (value === undefined || value === field.empty) continue;
    const tagBytes = varintBytes(number * 8);
    const items = repeated ? (value as unknown[]) : [value];
    if (isVarint(field)) {
      const bytes = items.reduce((sum: number, item) => sum + varintBytes(item as number), 0);
      if (items.length > 0) size += tagBytes + (repeated ? varintBytes(bytes) : 0) + bytes;
      continue;
    }
    for (const item of items) {
      const bytes =
        field.kind === "message"
          ? yield* encodedSize(field.detail, item as object)
          : Buffer.byteLength(item as string | Uint8Array);
      if (bytes > 0 || isSentEmpty(field)) size += tagBytes + varintBytes(bytes) + bytes;
    }
  }
  return size;
}

function isSentEmpty({ row, empty }: ShapeField): boolean {
  return row.repeated || empty === undefined;
}

function varintBytes(value: number | bigint | boolean): number {
  if (typeof value === "boolean") return 1;
  if (value < 0) return NEGATIVE_BYTES;
  return value < 0x80 ? 1 : Math.ceil(value.toString(2).length / 7);
}
