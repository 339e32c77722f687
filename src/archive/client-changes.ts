/**
 * Finds the changes that clients made in a log. Starts, stops, elections, compactions and expiring leases do not
 * count, because a cluster that nobody uses has them, too.
 */
import { ENTRY_COMMAND } from "../base/entry-kind.ts";
import type { Entry } from "../raft/index.ts";
import { type Command, CommandKind, decodeCommand } from "../state-machine/index.ts";
import type { ArchiveFiles, ReadLogObject } from "./archive-files.ts";
import { ArchiveProblem } from "./archive-problem.ts";
import type { LogSource } from "./log-source.ts";
import type { Listing, LogFile } from "./names.ts";

/** Maximum index after which the log of a restored member begins; the entries before it add the members. */
const RESTORED_INDEX_MAX = 16;
/** Maximum number of pages of a member's log that are searched for a change. */
const PAGES_MAX = 64;
const PAGE_BYTES = 64 * 1024;

const HOUSEKEEPING: readonly number[] = [
  CommandKind.compaction,
  CommandKind.leaseCheckpoint,
  CommandKind.alarm,
  CommandKind.clusterVersionSet,
  CommandKind.memberAttributesSet,
  CommandKind.authenticate,
];
/** Commands that raise the revision by one if they change a key. */
const KEY_WRITES: readonly number[] = [
  CommandKind.put,
  CommandKind.deleteRange,
  CommandKind.txn,
  CommandKind.leaseRevoke,
];

/** The time of a change by two clocks: that of the member and that of the store. */
export interface ChangeTime {
  readonly wallMs: number;
  readonly storedMs: number;
}

export interface LastChange extends ChangeTime {
  /** Number of the log object with the change; 0 if it was made before the timeline began. */
  readonly number: number;
}

/** The entries up to a mark, or a takeover. */
interface Segment extends ChangeTime {
  /** Revision at its end, which may lag; 0 if it is not known. */
  readonly revision: number;
  /** Maximum amount by which the revision rose without a client. */
  readonly ownRevisions: number;
  /** Term of the last entry in which a client writes keys; 0 if there is none. */
  readonly writeTerm: number;
  /** For a takeover, the last term of the previous instance; otherwise 0. */
  readonly endedTerm: number;
}

/** Returns whether clients may have changed anything in the entries of a member after `after`, up to `last`. */
export async function hasChanges(source: LogSource, after: number, last: number): Promise<boolean> {
  let index = after;
  for (let pages = 0; index < last; pages++) {
    const entries = pages < PAGES_MAX ? await source.read(index, PAGE_BYTES) : null;
    if (entries === null && after === 0 && index < RESTORED_INDEX_MAX) index++;
    else if (entries === null || entries.length === 0 || entries.some(isChange)) return true;
    else index = entries.at(-1)!.index;
  }
  return false;
}

/**
 * Returns the last log object after `after` in which a client may have changed something, or null if there is none.
 * An object that is missing or cannot be read counts as a change.
 */
export async function findLastChange(
  archive: ArchiveFiles,
  listing: Listing,
  after: number,
): Promise<LastChange | null> {
  let later: LogFile | null = null;
  const unreadable = (number: number, { modifiedMs }: LogFile): LastChange => {
    return { number, wallMs: modifiedMs, storedMs: modifiedMs };
  };
  for (const file of latestFirst(listing)) {
    if (file.last <= after) break;
    const changes = await summarize(archive, file, (object): LastChange[] => {
      if (object.number <= after || !object.entries.some(isChange)) return [];
      const { index } = object.entries.findLast(isChange)!;
      const wallMs = object.marks.find((mark) => mark.index >= index)?.wallMs ?? file.modifiedMs;
      return [{ number: object.number, wallMs, storedMs: file.modifiedMs }];
    });
    if (changes === null) return unreadable(file.last, file);
    if (changes.length > 0) return changes.at(-1)!;
    later = file;
  }
  return later !== null && later.first > after + 1 ? unreadable(later.first - 1, later) : null;
}

/**
 * Returns whether the log proves that a client changed a key after a time, by both clocks. A request that was
 * rejected is in the log, too, so the revision must have risen by more than expired leases and takeovers explain.
 */
export async function provesWriteAfter(
  archive: ArchiveFiles,
  listing: Listing,
  time: ChangeTime,
): Promise<boolean> {
  let latestRevision = 0;
  let ownRevisions = 0;
  let writeTerm = 0;
  for (const file of latestFirst(listing)) {
    const segments = await summarize(archive, file, (object) => segmentsOf(object, file));
    if (segments === null) return false;
    for (const segment of segments.reverse()) {
      // An instance that starts on an old disk archives the last entries of its predecessor.
      if (writeTerm <= segment.endedTerm) writeTerm = 0;
      if (segment.revision > 0) {
        latestRevision = Math.max(latestRevision, segment.revision);
        if (writeTerm > 0 && latestRevision - segment.revision > ownRevisions) return true;
        writeTerm = 0;
      }
      // The timestamps of a store may be rounded to seconds.
      if (segment.wallMs <= time.wallMs || segment.storedMs < time.storedMs) return false;
      ownRevisions += segment.ownRevisions;
      writeTerm = Math.max(writeTerm, segment.writeTerm);
    }
  }
  return false;
}

/** Yields the files of a log from its end to its beginning or its last gap. */
function* latestFirst({ logs, merged }: Listing): Generator<LogFile> {
  const files = [...merged, ...logs].sort((one, other) => {
    return other.last - one.last || one.first - other.first;
  });
  let oldest = (files[0]?.last ?? 0) + 1;
  for (const file of files) {
    if (file.first >= oldest) continue;
    if (file.last + 1 < oldest) return;
    yield { ...file, last: Math.min(file.last, oldest - 1) };
    oldest = file.first;
  }
}

/** Reads the objects of a file one at a time, because a merged file may be large. Returns null if that fails. */
async function summarize<Summary>(
  archive: ArchiveFiles,
  file: LogFile,
  summarizeObject: (object: ReadLogObject) => readonly Summary[],
): Promise<Summary[] | null> {
  const summaries: Summary[] = [];
  try {
    for await (const object of archive.logObjects(file, await archive.read(file.name))) {
      for (const summary of summarizeObject(object)) summaries.push(summary);
      if (object.number === file.last) break;
    }
  } catch (error) {
    if (error instanceof ArchiveProblem) return null;
    throw error;
  }
  return summaries;
}

function segmentsOf(
  { entries, marks, takeover, last }: ReadLogObject,
  { modifiedMs: storedMs }: LogFile,
): Segment[] {
  if (takeover !== null) {
    const { revisionBump: ownRevisions } = takeover;
    const wallMs = Number.POSITIVE_INFINITY;
    return [{ wallMs, storedMs, revision: 0, ownRevisions, writeTerm: 0, endedTerm: last.term }];
  }
  let next = 0;
  return marks.map(({ wallMs, sinceMs = wallMs, index, revision }) => {
    let ownRevisions = 0;
    let writeTerm = 0;
    for (; next < entries.length && entries[next]!.index <= index; next++) {
      const command = commandOf(entries[next]!);
      if (command === null || !KEY_WRITES.includes(command.kind)) continue;
      if (isExpiry(command)) ownRevisions++;
      else writeTerm = entries[next]!.term;
    }
    // A member may learn of a write long after it was acknowledged.
    const earliestMs = writeTerm > 0 ? sinceMs : wallMs;
    return { wallMs: earliestMs, storedMs, revision, ownRevisions, writeTerm, endedTerm: 0 };
  });
}

function isChange(entry: Entry): boolean {
  const command = commandOf(entry);
  return command !== null && !HOUSEKEEPING.includes(command.kind) && !isExpiry(command);
}

/** No client waits for the revocation of an expired lease. */
function isExpiry({ kind, requestId }: Command): boolean {
  return kind === CommandKind.leaseRevoke && requestId === 0;
}

function commandOf({ kind, data }: Entry): Command | null {
  return kind === ENTRY_COMMAND && data.length > 0 ? decodeCommand(data) : null;
}
