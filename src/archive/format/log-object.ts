/**
 * Content of one object of an archived log. Entries are stored in columns, so that packing twenty
 * thousand of them costs a copy and no object each.
 */
import { budget, type Steps } from "../../base/budget.ts";
import { CborError, type CborValue, decodeCbor, encodeCbor } from "../../base/cbor.ts";
import type { Entry } from "../../raft/index.ts";
import { ArchiveProblem } from "./archive-problem.ts";
import { concatSteps } from "./slices.ts";

/** A timestamp in the log. Everything up to the entry had been committed by then. */
export interface Mark {
  readonly wallMs: number;
  readonly index: number;
  /** Revision at that time. It lags behind an entry that was not applied yet, and may be ahead at the end of a term. */
  readonly revision: number;
  /**
   * Time before which none of the entries since the previous mark was acknowledged; 0 if that is
   * unknown. Absent if the mark is exact.
   */
  readonly sinceMs?: number;
}

/** What the writer of a log object did next. */
export const WriterState = {
  running: 0,
  /** It stopped cleanly, and acknowledges nothing more. */
  stopped: 1,
  /** It stopped cleanly because it had no clients, so the downtime counts against leases. */
  idle: 2,
} as const;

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
  /** Lets a member that crashed during its takeover recognize it. Empty if it had no disk. */
  readonly token: string;
  /** Timeline that replaces this one, or "". If it is set, no instance continues here. */
  readonly successor: string;
  /** Whether the successor belongs to other members, which an operator promoted. */
  readonly isPromotion: boolean;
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
  /** The last one covers the last entry, except in objects of release 0.2.0. */
  readonly marks: readonly Mark[];
  /** Random id of the process that wrote the object; empty for release 0.2.0. */
  readonly instance: string;
  /** Latest timestamp of the log up to here; undefined if release 0.2.0 stored none. */
  readonly wallMs: number | undefined;
  /** Time for which an instance may still serve reads after a takeover has followed this object. */
  readonly leaseMs: number;
  /** A value of WriterState. */
  readonly state: number;
  /** Last entry of the writer's term that is known to have changed a key for a client; 0 or absent if there is none. */
  readonly writeIndex?: number;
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
    marks.map(({ wallMs, index, revision, sinceMs }) => [wallMs, index, revision, sinceMs ?? null]),
    terms,
    kinds,
    lengths,
    yield* concatSteps(data),
    object.epoch,
    object.isComplete,
    takeover === null ? null : takeoverRow(takeover),
    object.instance,
    object.wallMs ?? null,
    object.leaseMs,
    object.state,
    object.writeIndex ?? 0,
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
    const [epoch, isComplete, takeoverItems] = row.slice(8) as [number, boolean, Row | null];
    const [instance = "", wallMs, leaseMs = 0, state = WriterState.running] = row.slice(11) as [
      string?,
      (number | null)?,
      number?,
      number?,
    ];
    const [index, term, digest] = last as [number, number, Uint8Array];
    const takeover = takeoverItems === null ? null : readTakeover(takeoverItems);
    const decodedMarks = marks.map(readMark);
    return {
      number,
      previousDigest,
      epoch,
      isComplete,
      takeover,
      instance,
      wallMs: wallMs ?? takeover?.wallMs ?? decodedMarks.at(-1)?.wallMs,
      leaseMs,
      state,
      writeIndex: (row[15] as number | undefined) ?? 0,
      last: { index, term, digest },
      marks: decodedMarks,
      entries: yield* unpackEntries(index, terms, kinds, lengths, data),
    };
  } catch (error) {
    if (!(error instanceof CborError || error instanceof TypeError)) throw error;
    throw new ArchiveProblem(`${name} is corrupt: ${error.message}`);
  }
}

function readMark(row: Row): Mark {
  const [wallMs, index, revision, sinceMs = null] = row as [number, number, number, number | null];
  return { wallMs, index, revision, ...(sinceMs === null ? {} : { sinceMs }) };
}

function takeoverRow(takeover: Takeover): CborValue[] {
  const { host, wallMs, revisionBump, token, successor, isPromotion } = takeover;
  return [host, wallMs, revisionBump, token, successor, isPromotion];
}

function readTakeover(row: Row): Takeover {
  const [host, wallMs, revisionBump, token = "", successor = "", isPromotion = false] = row as [
    string,
    number,
    number,
    string?,
    string?,
    boolean?,
  ];
  return { host, wallMs, revisionBump, token, successor, isPromotion };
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
