/** Describes corruption of the database file as fields of a log line. */
import { utf8Text } from "../../base/bytes.ts";
import { TreeDamage } from "../../bbolt/index.ts";
import { type Corruption, isRevisionKey, revisionKeyMain } from "../../database/index.ts";
import { RecordReader } from "../../mvcc/index.ts";

const KEYS_MAX = 100;
const KEY_BYTES_MAX = 256;

export type CorruptionFields = {
  readonly path: string;
  readonly reason: string;
  readonly page?: number;
  /** First and last revision in the page. */
  readonly revisions?: string;
  /** Keys in the page. They are read from the corrupt page, so one of them may be wrong. */
  readonly keys?: readonly string[];
};

export function corruptionFields(cause: Corruption): CorruptionFields {
  const { path, reason } = cause;
  if (!(cause instanceof TreeDamage)) return { path, reason };
  const { pageId: page, unverified } = cause;
  const reader = new RecordReader();
  const keys = new Set<string>();
  const revisions: number[] = [];
  for (let i = 0; unverified?.isLeaf === true && i < unverified.count; i++) {
    const value = unverified.value(i);
    if (!isRevisionKey(unverified.key(i)) || !reader.read(value)) continue;
    revisions.push(revisionKeyMain(unverified.key(i)));
    const end = Math.min(reader.keyEnd, reader.keyStart + KEY_BYTES_MAX);
    if (keys.size < KEYS_MAX) keys.add(utf8Text(value.subarray(reader.keyStart, end)));
  }
  if (revisions.length === 0) return { path, page, reason };
  return { path, page, reason, revisions: `${revisions[0]}-${revisions.at(-1)}`, keys: [...keys] };
}
