import { SIZE_UNITS } from "../../base/parse-byte-size.ts";

/** Formats a size in powers of 1024, with at most one decimal: "500M" or "1.5G". `parseByteSize` reads the result. */
export function binarySizeText(bytes: number): string {
  let unit = 0;
  while (unit < SIZE_UNITS.length - 1 && bytes >= 1024 ** (unit + 1)) unit++;
  const value = Math.floor((bytes / 1024 ** unit) * 10) / 10;
  return `${value}${SIZE_UNITS[unit]}`;
}
