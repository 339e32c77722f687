/** Finds the end of an archived log, and creates the object after it. */
import { paced } from "../io/index.ts";
import type { ArchiveFiles, ReadLogObject } from "./archive-files.ts";
import { ObjectKind, sealObject } from "./envelope.ts";
import { type EntryIdentity, encodeLogObject, type LogObject } from "./log-object.ts";
import { logName } from "./names.ts";
import { newestFile } from "./retention.ts";

/** End of the archived log. */
export interface Position {
  readonly timeline: string;
  /** Number of the last object; 0 before the first. */
  readonly number: number;
  readonly digest: Uint8Array;
  readonly last: EntryIdentity;
  readonly epoch: number;
  readonly isComplete: boolean;
  /** Time of the last object, if it tells. */
  readonly wallMs?: number | undefined;
}

/** Log before its first object. */
export const BEGINNING = { number: 0, digest: new Uint8Array(0), epoch: 0, isComplete: false };

export async function endOfTimeline(archive: ArchiveFiles, timeline: string): Promise<Position> {
  const file = newestFile(await archive.listing(timeline, "log", "merged"));
  let object: ReadLogObject | undefined;
  if (file !== undefined) {
    // A merged file may unpack to far more than the memory limit, so only its last object is kept.
    for await (object of archive.logObjects(file, await archive.read(file.name)));
  }
  if (object === undefined) {
    const { start, isComplete, wallMs } = await archive.timeline(timeline);
    return { timeline, ...BEGINNING, last: start, isComplete, wallMs };
  }
  return endAfter(timeline, object);
}

export function endAfter(timeline: string, object: ReadLogObject): Position {
  const { number, digest, last, epoch, isComplete, takeover, marks } = object;
  const wallMs = takeover?.wallMs ?? marks.at(-1)?.wallMs;
  return { timeline, number, digest, last, epoch, isComplete, wallMs };
}

/** Creates the next object. Returns the new end, or null if another object has its number. */
export async function appendObject(
  archive: ArchiveFiles,
  { timeline, number: previous, digest: previousDigest }: Position,
  next: Omit<LogObject, "number" | "previousDigest">,
): Promise<Position | null> {
  const number = previous + 1;
  const content = await paced(archive.tools, encodeLogObject({ ...next, number, previousDigest }));
  const { bytes, digest } = await sealObject(archive.tools, ObjectKind.log, content);
  if (!(await archive.store.create(logName(timeline, number), bytes))) return null;
  const { last, epoch, isComplete } = next;
  return { timeline, number, digest, last, epoch, isComplete };
}
