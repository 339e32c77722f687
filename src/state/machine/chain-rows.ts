/**
 * Stores the position of the entry chain in three rows of the bucket `meta`, each a big-endian u64.
 *
 * Release 0.3.0 leaves the rows out of its hash only because their names begin like those of the write times. It also
 * reads them as write times, where a value of 8 bytes is a row without marks. Neither it nor etcd updates the rows, so
 * they are valid only if their index is the applied one.
 */
import { concatBytes, utf8 } from "../../base/bytes.ts";
import { type Database, META_WRITE_TIMES, numberOf, uint64Bytes } from "../../database/index.ts";
import type { ChainPosition } from "./entry-chain.ts";

const START = concatBytes([META_WRITE_TIMES, utf8(".chainStart")]);
const INDEX = concatBytes([META_WRITE_TIMES, utf8(".chainIndex")]);
const HASH = concatBytes([META_WRITE_TIMES, utf8(".chainHash")]);

/** Returns the position at the applied index. Without valid rows, a new chain begins there. */
export function readChain(database: Pick<Database, "get" | "appliedIndex">): ChainPosition {
  const read = (key: Uint8Array): number => numberOf(database.get("meta", key));
  const index = database.appliedIndex();
  if (read(INDEX) !== index) return { start: index, index, hash: 0 };
  return { start: read(START), index, hash: read(HASH) };
}

export function chainRows({ start, index, hash }: ChainPosition): [Uint8Array, Uint8Array][] {
  return [
    [START, uint64Bytes(start)],
    [INDEX, uint64Bytes(index)],
    [HASH, uint64Bytes(hash)],
  ];
}
