/** Compares permissions with keys and prefixes. */
import type { JsonBytes, ShownPermission } from "../../../api/answers/index.ts";
import { bytesOfJson, bytesOfName, type KeyName } from "./key-name.ts";

/** The bounds have a character for each byte, so that they compare like keys. The end is excluded. */
export type Span = readonly [start: string, end: string];

const NO_END = "\u0100";

function textOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
}

function spanFrom(start: string, isPrefix: boolean): Span {
  if (!isPrefix) return [start, `${start}\0`];
  const at = [...start].findLastIndex((character) => character !== "\xff");
  if (at < 0) return [start, NO_END];
  return [start, start.slice(0, at) + String.fromCharCode(start.charCodeAt(at) + 1)];
}

export function spanOfName(name: KeyName, isPrefix: boolean): Span {
  return spanFrom(textOf(bytesOfName(name)), isPrefix);
}

function spanOf({ key, prefix, from, to }: ShownPermission): Span {
  const text = (bytes: JsonBytes): string => textOf(bytesOfJson(bytes));
  if (from !== undefined) return [text(from), to === undefined ? NO_END : text(to)];
  return spanFrom(text(key ?? prefix!), prefix !== undefined);
}

export function covers(permission: ShownPermission, [start, end]: Span): boolean {
  const [from, to] = spanOf(permission);
  return from <= start && end <= to;
}

export function overlaps(permission: ShownPermission, [start, end]: Span): boolean {
  const [from, to] = spanOf(permission);
  return from < end && start < to;
}
