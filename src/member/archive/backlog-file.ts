/**
 * Records that an archive has every write that a member has acknowledged. The record is removed before the
 * member serves clients again. Until then, the member can be stopped without leaving a backlog.
 */
import * as z from "zod/mini";
import { DiskError } from "../../io/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import { hasSegments, readJsonFile, removeFile, writeJsonFile } from "../../storage/index.ts";

const FILE = "archive-complete.json";
const STORED = z.object({ url: z.string() });

/** Returns whether the disk may have acknowledged writes that the archive at `url` lacks. */
export function hasPossibleBacklog(options: MemberOptions, url: string): boolean {
  const { disk, dataDirectory } = options;
  const read = (): string | undefined =>
    readJsonFile(disk, `${dataDirectory}/member`, FILE, STORED)?.url;
  return hasSegments(options) && ignoreDiskError(read) !== url;
}

export function markArchived({ disk, dataDirectory }: MemberOptions, url: string): void {
  ignoreDiskError(() => writeJsonFile(disk, `${dataDirectory}/member`, FILE, { url }));
}

export function unmarkArchived({ disk, dataDirectory }: MemberOptions): void {
  removeFile(disk, `${dataDirectory}/member`, FILE);
}

/** Without the record, a start assumes a backlog. So a full disk need not fail a stop or a start. */
function ignoreDiskError<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    return undefined;
  }
}
