/**
 * Compares a replay with the revisions that the archiving member recorded. A mark may lag behind its entry, so only a
 * replayed revision below that of the mark proves a difference.
 */
import { type LogObject, WriterState } from "../format/log-object.ts";

const DIVERGENCE = "the replay differs from the cluster's history";

/** Returns whether a message, which may come from another process, includes a result of `checkMark`. */
export function reportsDivergence(message: string): boolean {
  return message.includes(DIVERGENCE);
}

/**
 * Describes how a replay that has applied the entries of `object.marks[position]` differs from the member's history.
 * Returns null if the mark proves no difference.
 */
export function checkMark(object: LogObject, position: number, revision: number): string | null {
  const mark = object.marks[position]!;
  if (revision >= mark.revision || mayBeAhead(object, position)) return null;
  const time = new Date(mark.wallMs).toISOString();
  return (
    `${DIVERGENCE}: at entry ${mark.index} (log object ${object.number}, ${time}), ` +
    `it has revision ${revision}, but the cluster had reached revision ${mark.revision}`
  );
}

/**
 * Returns whether a mark may have the revision of a later entry. A new leader marks the last entry of the previous term
 * with its current revision, and the next mark repeats that revision if the object ends before its sample does.
 */
function mayBeAhead(object: LogObject, position: number): boolean {
  const { marks, state } = object;
  // The mark of a clean shutdown is exact.
  if (state !== WriterState.running && position === marks.length - 1) return false;
  const { index, revision } = marks[position]!;
  const previous = marks[position - 1];
  return (
    mayEndTerm(object, index) ||
    (previous?.revision === revision && mayEndTerm(object, previous.index))
  );
}

function mayEndTerm({ entries, last, writeIndex = 0 }: LogObject, index: number): boolean {
  // An object has a write index only if the term of its writer has begun by its last entry.
  if (index >= last.index) return writeIndex === 0;
  const offset = entries.length - 1 - (last.index - index);
  return entries[offset]?.term !== entries[offset + 1]?.term;
}
