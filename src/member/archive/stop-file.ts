/** Keeps the name of the record of a clean stop, which the member must withdraw before it takes part again. */
import * as z from "zod/mini";
import type { MemberOptions } from "../../server/index.ts";
import { readJsonFile, removeFile, writeJsonFile } from "../../storage/index.ts";

export const STOP_FILE = "stopped.json";
/** `url` is that of the archive. Releases before 0.5.0 did not store it. */
const STORED = z.object({ record: z.string(), url: z.optional(z.string()) });

type StoredStop = z.infer<typeof STORED>;

/** Returns null if there is no record to withdraw. */
export function readStopFile({ disk, dataDirectory }: MemberOptions): StoredStop | null {
  return readJsonFile(disk, `${dataDirectory}/member`, STOP_FILE, STORED);
}

export function writeStopFile({ disk, dataDirectory }: MemberOptions, stop: StoredStop): void {
  writeJsonFile(disk, `${dataDirectory}/member`, STOP_FILE, stop);
}

export function removeStopFile({ disk, dataDirectory }: MemberOptions): void {
  removeFile(disk, `${dataDirectory}/member`, STOP_FILE);
}
