/**
 * Checks a value of the configuration file against the type of its flag in etcd, and converts it to
 * the flag's text.
 */
import { kindOf } from "../../base/go-kind.ts";
import type { FlagKind, FlagRow } from "../../member/settings/index.ts";

/** Go types of flags whose kind alone does not determine the type. */
const GO_TYPES: Readonly<Record<string, string>> = {
  "snapshot-count": "uint64",
  "snapshot-catchup-entries": "uint64",
};
const KIND_TYPES: Readonly<Record<FlagKind, string>> = {
  string: "string",
  uint: "uint",
  seconds: "uint",
  uint32: "uint32",
  size: "string",
  intSize: "int64",
  uintSize: "uint",
  int: "int",
  bool: "bool",
  share: "float64",
  duration: "time.Duration",
  urls: "string",
  origins: "string",
  list: "[]string",
  gates: "string",
};
const TWO_63 = 2 ** 63;
/** Largest number below 2^63. The parser rounds Go's largest integers, which mean "no limit", up. */
const INTEGER_MAX = TWO_63 - 1024;
/**
 * Booleans of YAML 1.1, which etcd reads. The parser used here follows YAML 1.2 and returns them as
 * strings.
 */
const YAML_TRUE = /^(yes|Yes|YES|on|On|ON|y|Y)$/;
const YAML_FALSE = /^(no|No|NO|off|Off|OFF|n|N)$/;
/** A number of YAML 1.1 with its digits in groups: 1_000. */
const GROUPED_NUMBER = /^[-+]?\d+_[\d_]*$/;
const TEXT_TYPES: readonly string[] = ["string", "[]string", "bool"];
const LIST_KINDS: readonly FlagKind[] = ["list", "urls", "origins", "gates"];

/** The value as etcd's parser would have returned it. */
export function yaml11Value(flag: FlagRow, value: unknown): unknown {
  if (typeof value !== "string" || !GROUPED_NUMBER.test(value)) return value;
  return TEXT_TYPES.includes(typeOf(flag)) ? value : Number(value.replaceAll("_", ""));
}

/**
 * Returns the error of Go's decoder for a value of the wrong type, without its first words, or
 * null.
 */
export function goTypeProblem(flag: FlagRow, value: unknown, where: string): string | null {
  const type = typeOf(flag);
  const into = `into Go struct field ${where} of type`;
  if (type === "[]string") {
    if (!Array.isArray(value)) return `${kindOf(value)} ${into} []string`;
    const wrong = value.find((item) => typeof item !== "string");
    return wrong === undefined ? null : `${kindOf(wrong)} ${into} string`;
  }
  // A size may also be a plain number of bytes.
  if (flag.kind === "size" && typeof value === "number") return null;
  if (type === "string")
    return typeof value === "string" ? null : `${kindOf(value)} ${into} string`;
  if (type === "bool") return asBoolean(value) !== null ? null : `${kindOf(value)} ${into} bool`;
  if (typeof value !== "number") return `${kindOf(value)} ${into} ${type}`;
  return fits(value, type) ? null : `number ${value} ${into} ${type}`;
}

/** Converts the value to the flag's text. */
export function wireText(flag: FlagRow, value: unknown): string {
  if (Array.isArray(value)) return value.join(",");
  if (flag.kind === "bool") return String(asBoolean(value));
  const text = String(typeof value === "number" ? Math.min(value, INTEGER_MAX) : value);
  return flag.kind === "duration" ? `${text}ns` : text;
}

/**
 * Converts a value of another type than etcd expects to the flag's text, or returns null if its meaning is not clear.
 * `source` is the value as it was written. `isLiteral` is true for a list whose items may contain commas.
 */
export function commandLineText(
  flag: FlagRow,
  value: unknown,
  source: unknown,
  isLiteral: boolean,
): string | null {
  const items = [value].flat();
  // A boolean may be meant to switch a feature off, as in `cert-file: false`.
  const isText = (item: unknown) =>
    typeof item === "number" || (typeof item === "string" && item.trim() !== "");
  if (source === undefined || items.length === 0 || !items.every(isText)) return null;
  if (Array.isArray(value) && !isList(flag)) return null;
  if (isLiteral && items.some((item) => String(item).includes(","))) return null;
  return [source].flat().join(",");
}

/** Returns true for flags whose value may be written as a YAML list. */
export function isList(flag: FlagRow): boolean {
  return LIST_KINDS.includes(flag.kind) || flag.name === "initial-cluster";
}

function typeOf(flag: FlagRow): string {
  if (flag.name === "host-whitelist") return "string";
  return GO_TYPES[flag.name] ?? KIND_TYPES[flag.kind];
}

function asBoolean(value: unknown): boolean | null {
  if (typeof value === "boolean") return value;
  if (typeof value !== "string") return null;
  if (YAML_TRUE.test(value)) return true;
  return YAML_FALSE.test(value) ? false : null;
}

function fits(value: number, type: string): boolean {
  if (type === "float64") return true;
  if (!Number.isInteger(value)) return false;
  if (type === "uint32") return value >= 0 && value < 2 ** 32;
  return type.startsWith("uint")
    ? value >= 0 && value <= 2 * TWO_63
    : -TWO_63 < value && value <= TWO_63;
}
