/**
 * Loops over large byte arrays, in steps. A member archives on the thread that serves its clients,
 * and objects have many megabytes.
 */
import { budget, type Steps } from "../../base/budget.ts";

/** Bytes that are hashed, copied or read between two checks of the budget. */
const SLICE_BYTES = 128 * 1024;

/** Visits the parts in slices. `offset` is the position of a slice among all of their bytes. */
export function* forEachSlice(
  parts: readonly Uint8Array[],
  visit: (slice: Uint8Array, offset: number) => void,
): Steps<void> {
  let offset = 0;
  for (const part of parts) {
    for (let at = 0; at < part.length; at += SLICE_BYTES) {
      if (budget.isSpent()) yield;
      const slice = part.length <= SLICE_BYTES ? part : part.subarray(at, at + SLICE_BYTES);
      visit(slice, offset);
      offset += slice.length;
      budget.spendItem(slice.length);
    }
  }
}

export function* concatSteps(parts: readonly Uint8Array[]): Steps<Uint8Array> {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  yield* forEachSlice(parts, (slice, offset) => bytes.set(slice, offset));
  return bytes;
}

/** Visits the parts of a file, several at once, until one fails. All visits end first, so the file can be closed. */
export async function forEachPart(
  count: number,
  atOnce: number,
  visit: (number: number) => Promise<void>,
): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    try {
      while (next < count) await visit(next++);
    } finally {
      next = count;
    }
  };
  const workers = Array.from({ length: atOnce }, work);
  await Promise.allSettled(workers);
  await Promise.all(workers);
}
