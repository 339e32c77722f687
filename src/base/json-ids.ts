/** Member and cluster IDs in JSON, whose numbers cannot hold 64 bits. They are hexadecimal strings. */
import * as z from "zod/mini";
import { hexId } from "./hex-id.ts";

export const JSON_ID = z.pipe(
  z.string().check(z.regex(/^[0-9a-f]{1,16}$/)),
  z.transform((id) => BigInt(`0x${id}`)),
);

export function jsonText(value: object): string {
  return JSON.stringify(value, (_, each) => (typeof each === "bigint" ? hexId(each) : each));
}
