/**
 * Stores the last deadline of each version that has been overwritten or deleted. The deadline of a key's latest
 * version is in its lease instead, because a renewal moves it without creating a revision.
 *
 * | bytes | row in the bucket `meta` |
 * |---|---|
 * | key | `cairnExp`, the revision that replaced the version (6), and the version's revision (6) and sub (4) |
 * | value | the deadline in milliseconds since 1970 (6), and the TTL in milliseconds (6) |
 *
 * All numbers are big-endian. Rows are therefore appended in order, and a compaction removes a prefix of them.
 */
import { budget } from "../base/budget.ts";
import { compareBytes, copyRange, utf8 } from "../base/bytes.ts";
import type { Database } from "../database/index.ts";

/** When a key expires, and the TTL that a renewal would give it. */
export interface Expiry {
  readonly deadlineMs: number;
  readonly ttlMs: number;
}

/** Space that a row takes, counted twice because the pages of its bucket are half full. */
export const VERSION_DEADLINE_BYTES = 100;

const PREFIX = utf8("cairnExp");
/** Sorts after the keys of all rows, and before every other name in the bucket that follows them. */
const END = utf8("cairnExq");
const NUMBER_BYTES = 6;
const SUB_BYTES = 4;
const MAIN_AT = PREFIX.length + NUMBER_BYTES;
const SUB_AT = MAIN_AT + NUMBER_BYTES;
const REMOVED_PER_STEP_MAX = 64;

export function putVersionDeadline(
  database: Database,
  replacedAt: number,
  main: number,
  sub: number,
  { deadlineMs, ttlMs }: Expiry,
): void {
  const value = new Uint8Array(2 * NUMBER_BYTES);
  writeNumber(value, 0, NUMBER_BYTES, deadlineMs);
  writeNumber(value, NUMBER_BYTES, NUMBER_BYTES, ttlMs);
  database.put("meta", rowKey(replacedAt, main, sub), value);
}

export function getVersionDeadline(
  database: Database,
  replacedAt: number,
  main: number,
  sub: number,
): Expiry | null {
  const value = database.get("meta", rowKey(replacedAt, main, sub));
  if (value === undefined) return null;
  return { deadlineMs: readNumber(value, 0), ttlMs: readNumber(value, NUMBER_BYTES) };
}

/** Returns whether a version with a deadline was replaced at `revision` or later. */
export function hasVersionDeadlines(database: Database, revision: number): boolean {
  const cursor = database.cursor("meta");
  return cursor.seek(rowKey(revision, 0, 0)) && compareBytes(cursor.key(), END) < 0;
}

/** Removes some rows of the versions that were replaced at `revision` or earlier. Returns true when none are left. */
export function removeVersionDeadlines(database: Database, revision: number): boolean {
  const end = revision === Number.POSITIVE_INFINITY ? END : rowKey(revision + 1, 0, 0);
  const cursor = database.cursor("meta");
  const keys: Uint8Array[] = [];
  for (let more = cursor.seek(PREFIX); more; more = cursor.next()) {
    if (keys.length === REMOVED_PER_STEP_MAX || compareBytes(cursor.key(), end) >= 0) break;
    keys.push(cursor.key().slice());
  }
  for (const key of keys) database.delete("meta", key);
  budget.spend(keys.length);
  return keys.length < REMOVED_PER_STEP_MAX;
}

function rowKey(replacedAt: number, main: number, sub: number): Uint8Array {
  const key = new Uint8Array(SUB_AT + SUB_BYTES);
  copyRange(PREFIX, 0, PREFIX.length, key, 0);
  writeNumber(key, PREFIX.length, NUMBER_BYTES, replacedAt);
  writeNumber(key, MAIN_AT, NUMBER_BYTES, main);
  writeNumber(key, SUB_AT, SUB_BYTES, sub);
  return key;
}

function writeNumber(bytes: Uint8Array, at: number, length: number, value: number): void {
  for (let i = at + length - 1, rest = value; i >= at; i--, rest = Math.floor(rest / 256)) {
    bytes[i] = rest;
  }
}

function readNumber(bytes: Uint8Array, at: number): number {
  let value = 0;
  for (let i = at; i < at + NUMBER_BYTES; i++) value = value * 256 + bytes[i]!;
  return value;
}
