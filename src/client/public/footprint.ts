/** What an attempt of a transaction has read and written, and whether the writes of another one conflict with it. */
import type { RequestOpInit } from "../../api/index.ts";

/** All keys here are Latin-1 text. */
export type RangeTest = (id: string) => boolean;

export interface Footprint {
  /** Revision of each key that was read, which is 0 for a missing key. */
  readonly reads: ReadonlyMap<string, number>;
  readonly writes: ReadonlyMap<string, RequestOpInit>;
  /** The ranges that were listed. */
  readonly ranges: readonly RangeTest[];
  /** The parts of those ranges that were read. */
  readonly parts: readonly RangeTest[];
}

/** Returns whether a commit of `writer` changes something that `reader` has read. */
export function changesReads(writer: Footprint, { reads, parts }: Footprint): boolean {
  return [...writer.writes].some(([id, { request_put }]) =>
    request_put ? reads.has(id) || parts.some((contains) => contains(id)) : reads.get(id),
  );
}

/**
 * Returns whether a commit of `writer` may change what `reader` reads when it runs again. By then, a missing key may
 * exist, and deletions may have moved a list on through its range, as at the head of a queue.
 */
export function mayChangeRetry(writer: Footprint, { reads, parts, ranges }: Footprint): boolean {
  return [...writer.writes].some(
    ([id, { request_put }]) =>
      reads.has(id) || (request_put ? parts : ranges).some((contains) => contains(id)),
  );
}
