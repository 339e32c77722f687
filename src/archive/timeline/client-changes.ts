/**
 * Finds the changes that clients made in a log. Starts, stops, elections, compactions and expiring leases do not
 * count, because a cluster that nobody uses has them, too.
 */
import { commandRow } from "../../base/command-table.ts";
import { ENTRY_COMMAND } from "../../base/entry-kind.ts";
import type { Entry } from "../../raft/index.ts";
import { CommandKind, decodeCommand } from "../../state/machine/index.ts";
import type { ArchiveFiles, ReadLogObject } from "../format/archive-files.ts";
import { ArchiveProblem } from "../format/archive-problem.ts";
import type { Listing, LogFile } from "../format/names.ts";
import type { LogSource } from "./log-source.ts";
import { listLogEnd } from "./timeline-end.ts";

/** Maximum index after which the log of a restored member begins; the entries before it add the members. */
const RESTORED_INDEX_MAX = 16;
/** Maximum number of pages of a member's log that are searched for a change. */
const PAGES_MAX = 64;
const PAGE_BYTES = 64 * 1024;

/** The time of a change by two clocks: that of the member and that of the store. */
export interface ChangeTime {
  readonly wallMs: number;
  readonly storedMs: number;
}

export interface LastChange extends ChangeTime {
  /** Number of the log object with the change; 0 if it was made before the timeline began. */
  readonly number: number;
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
 * Returns whether the log proves that a client changed a key after a time, by both clocks. Rejected requests are in
 * the log, too, so only the writer can tell which entries took effect.
 */
export async function provesWriteAfter(
  archive: ArchiveFiles,
  timeline: string,
  time: ChangeTime,
): Promise<boolean> {
  return (
    (await findProof(archive, await listLogEnd(archive, timeline), time)) ??
    (await findProof(archive, await archive.listing(timeline, "log", "merged"), time)) ??
    false
  );
}

/** Returns null if the listed files do not reach back far enough to tell. */
async function findProof(
  archive: ArchiveFiles,
  listing: Listing,
  time: ChangeTime,
): Promise<boolean | null> {
  let written = 0;
  for (const file of latestFirst(listing)) {
    // The timestamps of a store may be rounded to seconds.
    if (file.modifiedMs < time.storedMs) return false;
    const objects = await summarize(archive, file, ({ entries, marks, last, writeIndex = 0 }) => [
      { marks, writeIndex, firstIndex: last.index - entries.length + 1 },
    ]);
    if (objects === null) return false;
    for (const { marks, writeIndex, firstIndex } of objects.reverse()) {
      written = Math.max(written, writeIndex);
      if (written < firstIndex) continue;
      const mark = marks.find(({ index }) => index >= written);
      // A member may learn of a write long after it was acknowledged.
      if (mark !== undefined) return (mark.sinceMs ?? mark.wallMs) > time.wallMs;
    }
  }
  return null;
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

function isChange({ kind, data }: Entry): boolean {
  const command = kind === ENTRY_COMMAND && data.length > 0 ? decodeCommand(data) : null;
  if (command === null || commandRow(command.kind)?.isHousekeeping) return false;
  // No client waits for the revocation of an expired lease.
  return command.kind !== CommandKind.leaseRevoke || command.requestId !== 0;
}
