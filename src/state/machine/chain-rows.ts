/**
 * Stores the entry chain in the bucket `meta`: its position in three rows, each a big-endian u64, and the marks of its
 * terms in a fourth, as little-endian float64 after a zero.
 *
 * Release 0.3.0 leaves the rows out of its hash only because their names begin like those of the write times. It also
 * reads them as write times, where a value of 8 bytes is a row without marks, and a negative number is an unknown
 * time. The terms' marks are therefore negated. Neither that release nor etcd updates the rows, so they are valid only
 * if their index is the applied one.
 */
import { concatBytes, utf8 } from "../../base/bytes.ts";
import {
  type Database,
  type DatabaseImage,
  META_WRITE_TIMES,
  numberOf,
  uint64Bytes,
} from "../../database/index.ts";
import type { Store } from "../../mvcc/index.ts";
import type { EntryChain } from "./entry-chain.ts";
import { fingerprintOf } from "./store-fingerprint.ts";
import { TermMarks } from "./term-marks.ts";

const START = concatBytes([META_WRITE_TIMES, utf8(".chainStart")]);
const INDEX = concatBytes([META_WRITE_TIMES, utf8(".chainIndex")]);
const HASH = concatBytes([META_WRITE_TIMES, utf8(".chainHash")]);
const TERMS = concatBytes([META_WRITE_TIMES, utf8(".chainTerms")]);

type Rows = (key: Uint8Array) => Uint8Array | undefined;

/** Sets the chain to the applied index. Without valid rows, it begins there. */
export function loadChain(chain: EntryChain, database: Database, store: Store): void {
  const rows: Rows = (key) => database.get("meta", key);
  const [index, term] = [database.appliedIndex(), database.appliedTerm()];
  const position =
    numberOf(rows(INDEX)) === index
      ? { start: numberOf(rows(START)), index, hash: numberOf(rows(HASH)) }
      : { start: index, index, hash: 0 };
  const terms =
    termMarksOf(rows, index, term) ??
    TermMarks.beginningAt(index, term, fingerprintOf(store, database));
  chain.reset(position, terms, store.revision());
}

/** Returns the marks in a database file, or null if it has no valid ones. */
export function storedTermMarks(image: DatabaseImage): TermMarks | null {
  return termMarksOf((key) => image.meta(key), image.appliedIndex, image.appliedTerm);
}

function termMarksOf(rows: Rows, appliedIndex: number, appliedTerm: number): TermMarks | null {
  if (numberOf(rows(INDEX)) !== appliedIndex) return null;
  const stored = new Float64Array(new Uint8Array(rows(TERMS) ?? []).buffer);
  const marks = TermMarks.fromNumbers(stored.subarray(1).map(Math.abs));
  return marks?.term === appliedTerm ? marks : null;
}

export function chainRows(chain: EntryChain): [Uint8Array, Uint8Array][] {
  const { start, index, hash } = chain.position();
  // Before a leader's first entry there may be no write times, and this row would be taken for the first one.
  const terms = chain.terms.hasEntry ? chain.terms.numbers() : [];
  return [
    [START, uint64Bytes(start)],
    [INDEX, uint64Bytes(index)],
    [HASH, uint64Bytes(hash)],
    [TERMS, new Uint8Array(Float64Array.of(0, ...terms.map((number) => -number)).buffer)],
  ];
}
