/** Grammar of all sizes. Units are powers of 1024 in either case, so 8G, 8g, 8GB, 8Gi and 8GiB are equal. */
import type { Parsed } from "./go-number.ts";

export const SIZE_UNITS: readonly string[] = ["", "K", "M", "G", "T"];
export const SIZE_EXPECTED = "must be a size, such as 512M or 2GiB";

/** Parses a size such as 4096, 64K or 1.5GiB. Returns null for anything else. */
export function parseByteSize(text: string): number | null {
  const [, amount, unit = ""] = /^(\d+(?:\.\d+)?)(?:([kmgt])i?b?|i?b)?$/i.exec(text) ?? [];
  const exact = Number(amount) * 1024 ** SIZE_UNITS.indexOf(unit.toUpperCase());
  // Rounding down could give 0, which often means "no limit".
  const bytes = unit === "" ? exact : Math.ceil(exact);
  return Number.isSafeInteger(bytes) ? bytes : null;
}

/** Parses a size that is an integer in etcd. A text without a unit is left to `parseInteger`. */
export function parseIntegerOrSize(
  text: string,
  parseInteger: (text: string) => Parsed<bigint>,
): Parsed<bigint> {
  const integer = parseInteger(text);
  if ("value" in integer || !/^[\d.]+ ?[a-z]+$/i.test(text)) return integer;
  const bytes = parseByteSize(text);
  return bytes === null ? { failure: SIZE_EXPECTED } : { value: BigInt(bytes) };
}
