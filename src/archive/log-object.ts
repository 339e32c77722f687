/**
 * Content of one object of an archived log. Entries are stored in columns, so that packing twenty
 * thousand of them costs a copy and no object each.
 */
import { budget, type Steps } from "../base/budget.ts";
import { CborError, type CborValue, decodeCbor, encodeCbor } from "../base/cbor.ts";
import type { Entry } from "../raft/index.ts";
import { ArchiveProblem } from "./archive-problem.ts";
import { concatSteps } from "./slices.ts";

/** State of the cluster at a moment. Everything up to the entry had been applied by then. */
export interface Mark {
  readonly wallMs: number;
  readonly index: number;
  readonly revision: number;
}

/** Identity of a log entry. Two logs that share one are the same up to there. */
export interface EntryIdentity {
  readonly index: number;
  readonly term: number;
  /** SHA-256 of the entry's data. */
  readonly digest: Uint8Array;
}

/** Stands before the first entry of a cluster. */
export const BEFORE_ENTRIES: EntryIdentity = { index: 0, term: 0, digest: new Uint8Array(0) };

/**
 * Begins an epoch: another instance took the cluster over from the archive. The one before
 * finds this object in place of its next one.
 */
export interface Takeover {
  readonly host: string;
  readonly wallMs: number;
  /**
   * Amount by which the revision was raised, because clients may have seen revisions that never
   * reached the archive. 0 if there were none.
   */
  readonly revisionBump: number;
}

export interface LogObject {
  readonly number: number;
  /** Number of the object with the newest takeover; 0 if there was none. */
  readonly epoch: number;
  /** Whether the archive holds everything that was acknowledged before this object was written. */
  readonly isComplete: boolean;
  readonly takeover: Takeover | null;
  /** Digest of the object before; empty in the first one. */
  readonly previousDigest: Uint8Array;
  readonly last: EntryIdentity;
  readonly entries: readonly Entry[];
  /** In the order of time. Empty if the object holds only a part of what was written in a second. */
  readonly marks: readonly Mark[];
}

type Row = readonly CborValue[];
/** Terms, each with the number of entries in a row that have it. */
type Runs = [term: number, count: number][];

/** Entries that can be packed or unpacked for one unit of the budget. */
const ENTRIES_PER_UNIT = 16;

export function* encodeLogObject(object: LogObject): Steps<Uint8Array> {
  const { entries, last, marks, takeover } = object;
  const lengths = new Uint8Array(entries.length * 4);
  const view = new DataView(lengths.buffer);
  const kinds = new Uint8Array(entries.length);
  const terms: Runs = [];
  const data: Uint8Array[] = [];
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!;
    view.setUint32(i * 4, entry.data.length, true);
    kinds[i] = entry.kind;
    data.push(entry.data);
    const run = terms.at(-1);
    if (run !== undefined && run[0] === entry.term) run[1]++;
    else terms.push([entry.term, 1]);
    budget.spend(1 / ENTRIES_PER_UNIT);
    if (budget.isSpent()) yield;
  }
  return encodeCbor([
    object.number,
    object.previousDigest,
    [last.index, last.term, last.digest],
    marks.map(({ wallMs, index, revision }) => [wallMs, index, revision]),
    terms,
    kinds,
    lengths,
    yield* concatSteps(data),
    object.epoch,
    object.isComplete,
    takeover === null ? null : [takeover.host, takeover.wallMs, takeover.revisionBump],
  ]);
}

/** Throws ArchiveProblem. The entries' data are views of `content`. */
export function* decodeLogObject(name: string, content: Uint8Array): Steps<LogObject> {
  try {
    const row = decodeCbor(content) as Row;
    const [number, previousDigest, last, marks] = row as [number, Uint8Array, Row, Row[]];
    const [terms, kinds, lengths, data] = row.slice(4) as [
      Runs,
      Uint8Array,
      Uint8Array,
      Uint8Array,
    ];
    const [epoch, isComplete, takeover] = row.slice(8) as [number, boolean, Row | null];
    const [index, term, digest] = last as [number, number, Uint8Array];
    return {
      number,
      previousDigest,
      epoch,
      isComplete,
      takeover: takeover === null ? null : readTakeover(takeover),
      last: { index, term, digest },
      marks: marks.map((mark) => {
        const [wallMs, markIndex, revision] = mark as [number, number, number];
        return { wallMs, index: markIndex, revision };
      }),
      entries: yield* unpackEntries(index, terms, kinds, lengths, data),
    };
  } catch (error) {
    if (!(error instanceof CborError || error instanceof TypeError)) throw error;
    throw new ArchiveProblem(`${name} is damaged: ${error.message}`);
  }
}

function readTakeover(row: Row): Takeover {
  const [host, wallMs, revisionBump] = row as [string, number, number];
  return { host, wallMs, revisionBump };
}

function* unpackEntries(
  lastIndex: number,
  terms: Runs,
  kinds: Uint8Array,
  lengths: Uint8Array,
  data: Uint8Array,
): Steps<Entry[]> {
  const view = new DataView(lengths.buffer, lengths.byteOffset, lengths.length);
  const entries: Entry[] = [];
  let index = lastIndex - kinds.length + 1;
  let at = 0;
  for (const [term, count] of terms) {
    for (let i = 0; i < count; i++) {
      const position = entries.length;
      const end = at + view.getUint32(position * 4, true);
      entries.push({ term, index: index++, kind: kinds[position]!, data: data.subarray(at, end) });
      at = end;
      budget.spend(1 / ENTRIES_PER_UNIT);
      if (budget.isSpent()) yield;
    }
  }
  return entries;
}
