/**
 * Entry of the replicated log (thesis 3.5). Entries never change, so the log, the messages and the
 * write-ahead log share them.
 */
export interface Entry {
  readonly term: number;
  readonly index: number;
  /** Kind of the entry, see base/entry-kind.ts. */
  readonly kind: number;
  readonly data: Uint8Array;
}

export { ENTRY_COMMAND, ENTRY_MEMBERSHIP } from "../base/entry-kind.ts";

/** Bytes of an entry besides its data, on the wire and in the log. */
export const ENTRY_OVERHEAD_BYTES = 24;

export const NO_DATA = new Uint8Array(0);

export const NO_ENTRIES: readonly Entry[] = [];

export function entriesBytes(entries: readonly Entry[]): number {
  let bytes = entries.length * ENTRY_OVERHEAD_BYTES;
  for (let i = 0; i < entries.length; i++) bytes += entries[i]!.data.length;
  return bytes;
}

/** Copies entries[start, end) one by one, because `slice` makes compiled code slow here. */
export function copyOfEntries(entries: readonly Entry[], start: number, end: number): Entry[] {
  if (end - start === 1) return [entries[start]!];
  const copy: Entry[] = [];
  for (let i = start; i < end; i++) copy.push(entries[i]!);
  return copy;
}

/** Returns how many of `entries` from `start` on fit into `bytesMax`, but at least one. */
export function fittingCount(
  entries: readonly Entry[],
  start: number,
  end: number,
  bytesMax: number,
): number {
  let bytes = 0;
  for (let i = start; i < end; i++) {
    bytes += entries[i]!.data.length + ENTRY_OVERHEAD_BYTES;
    if (bytes > bytesMax && i > start) return i - start;
  }
  return end - start;
}
