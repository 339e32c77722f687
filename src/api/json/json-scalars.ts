/**
 * Converts JSON values to scalars like etcd's gateway: 64-bit integers from numbers or strings,
 * enums from names or numbers, bytes from base64 in either alphabet. Returns INVALID for other
 * values, and never throws.
 */
import { budget, type Steps } from "../../base/budget.ts";
import { NumberText } from "./json-text.ts";

export const INVALID: unique symbol = Symbol("invalid");
export type Invalid = typeof INVALID;

const INT64_MAX = 2n ** 63n - 1n;
const INT64_MIN = -(2n ** 63n);
const UINT64_MAX = 2n ** 64n - 1n;

export interface IntegerRange {
  readonly min: bigint;
  readonly max: bigint;
  /** Bounds of the type as numbers, for integers that are exact as numbers. */
  readonly smallMin: number;
  readonly smallMax: number;
}

function range(min: bigint, max: bigint): IntegerRange {
  return { min, max, smallMin: Number(min), smallMax: Number(max) };
}

const RANGES: Record<string, IntegerRange> = {
  int32: range(-(2n ** 31n), 2n ** 31n - 1n),
  uint32: range(0n, 2n ** 32n - 1n),
  int64: range(INT64_MIN, INT64_MAX),
  uint64: range(0n, UINT64_MAX),
};

export function integerRange(type: string): IntegerRange {
  return RANGES[type]!;
}

const SMALL_INTEGER = /^-?(?:0|[1-9][0-9]{0,14})$/;
// Number at the beginning of a string. etcd ignores what follows it.
const NUMBER_PREFIX =
  /^(-?)(0|[1-9][0-9]*)(?:\.([0-9]+))?(?:[eE]([+-]?[0-9]+))?(?![-+._a-zA-Z0-9])/;
/** Most digits of an exponent that matters. */
const EXPONENT_DIGITS_MAX = 9;
const DIGITS_MAX = 20;
/** Maximum length of the text of an integer. Stripping redundant zeros takes quadratic time. */
const NUMBER_LENGTH_MAX = 256;

/** Returns an integer within a range, from a number or a text. Beyond 2^53 it is rounded. */
export function integerNumber(value: unknown, range: IntegerRange): number | Invalid {
  const small = smallInteger(value);
  if (small !== null) return isSmallIn(small, range) ? small : INVALID;
  const big = largeInteger(value);
  return big !== INVALID && big >= range.min && big <= range.max ? Number(big) : INVALID;
}

/** Returns an integer exactly, for ids. */
export function integerBig(value: unknown, range: IntegerRange): bigint | Invalid {
  const small = smallInteger(value);
  if (small !== null) return isSmallIn(small, range) ? BigInt(small) : INVALID;
  const big = largeInteger(value);
  return big !== INVALID && big >= range.min && big <= range.max ? big : INVALID;
}

function isSmallIn(value: number, range: IntegerRange): boolean {
  return value >= range.smallMin && value <= range.smallMax;
}

// Adding zero turns minus zero into zero.
function smallInteger(value: unknown): number | null {
  if (typeof value === "number") return value + 0;
  if (typeof value === "string" && SMALL_INTEGER.test(value)) return Number(value) + 0;
  return null;
}

function largeInteger(value: unknown): bigint | Invalid {
  const text = value instanceof NumberText ? value.text : value;
  if (typeof text !== "string" || text.length > NUMBER_LENGTH_MAX) return INVALID;
  const parts = NUMBER_PREFIX.exec(text.trim());
  if (parts === null) return INVALID;
  const [, sign, whole, fraction, exponent] = parts;
  const digits = integerDigits(whole!, (fraction ?? "").replace(/0+$/, ""), exponent ?? "0");
  return digits === null ? INVALID : BigInt(`${sign}${digits}`.replace(/^-0$/, "0"));
}

/** Returns the digits of whole.fraction * 10^exponent if that is an integer of reasonable size. */
function integerDigits(whole: string, fraction: string, exponentText: string): string | null {
  if (exponentText.replace(/^[+-]?0*/, "").length > EXPONENT_DIGITS_MAX) return null;
  const exponent = Number(exponentText);
  if (fraction.length > Math.max(exponent, 0)) return null;
  const trimmed = whole === "0" ? "" : whole;
  if (exponent >= 0) {
    if (trimmed.length + exponent > DIGITS_MAX && exponent > 0) return null;
    if (trimmed.length > DIGITS_MAX) return null;
    return trimmed + fraction.padEnd(exponent, "0") || "0";
  }
  const keep = trimmed.length + exponent;
  if (keep < 0 || /[^0]/.test(trimmed.slice(keep))) return null;
  return trimmed.slice(0, keep) || "0";
}

/** Decodes base64 like Go, which ignores line breaks and left-over bits. */
export function* base64Bytes(value: string): Steps<Uint8Array | Invalid> {
  const url = value.includes("-") || value.includes("_");
  const hasBreaks = value.includes("\n") || value.includes("\r");
  const text = hasBreaks ? yield* withoutLineBreaks(value) : value;
  const digits = text.length % 4 === 0 ? unpadded(text) : text;
  if (digits.length % 4 === 1) return INVALID;
  const bytes = new Uint8Array(Math.floor((digits.length * 3) / 4));
  for (let at = 0; at < digits.length; at += BASE64_PART_LENGTH) {
    const part = digits.slice(at, at + BASE64_PART_LENGTH);
    if (!(url ? URL_DIGITS : STANDARD_DIGITS).test(part)) return INVALID;
    bytes.set(Buffer.from(part, url ? "base64url" : "base64"), (at / 4) * 3);
    budget.spend(part.length / 256);
    if (budget.isSpent()) yield;
  }
  return bytes;
}

function* withoutLineBreaks(value: string): Steps<string> {
  let text = "";
  for (let at = 0; at < value.length; at += BASE64_PART_LENGTH) {
    text += value.slice(at, at + BASE64_PART_LENGTH).replace(/[\r\n]+/g, "");
    budget.spend(Math.min(BASE64_PART_LENGTH, value.length - at) / 32);
    if (budget.isSpent()) yield;
  }
  return text;
}

/** Number of digits that are decoded at once; a multiple of four. */
const BASE64_PART_LENGTH = 16 * 1024;
const STANDARD_DIGITS = /^[A-Za-z0-9+/]*$/;
const URL_DIGITS = /^[A-Za-z0-9_-]*$/;

function unpadded(text: string): string {
  if (text.endsWith("==")) return text.slice(0, -2);
  return text.endsWith("=") ? text.slice(0, -1) : text;
}

/** Returns an enum's number, or undefined for an unknown name, which etcd ignores. */
export function enumNumber(
  value: unknown,
  names: Record<string, number>,
): number | undefined | Invalid {
  if (typeof value === "string") return Object.hasOwn(names, value) ? names[value] : undefined;
  if (typeof value === "number" || value instanceof NumberText) {
    return integerNumber(value, RANGES.int32!);
  }
  return INVALID;
}
