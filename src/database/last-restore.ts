/** Records the restores into a running cluster, in replicated rows of the bucket `meta`. */
import * as z from "zod/mini";
import { utf8, utf8Text } from "../base/bytes.ts";
import { parseStored } from "../base/stored-json.ts";
import type { Database } from "./database.ts";

const META_LAST_RESTORE = utf8("cairnLastRestore");
const META_ENDED_RESTORES = utf8("cairnEndedRestores");
const ENDED_RESTORES_MAX = 64;

const lastRestore = z.object({
  /** ID of the image. */
  id: z.string(),
  /** Index of the log entry. */
  index: z.number(),
  /** Revision of the state that the restore replaced. */
  previousRevision: z.number(),
  revision: z.number(),
});

export type LastRestore = Readonly<z.output<typeof lastRestore>>;

/** Returns null if the cluster was never restored. */
export function readLastRestore(database: Pick<Database, "get">): LastRestore | null {
  const value = database.get("meta", META_LAST_RESTORE);
  return value === undefined ? null : parseStored(utf8Text(value), "the last restore", lastRestore);
}

export function writeLastRestore(database: Database, restore: LastRestore): void {
  database.put("meta", META_LAST_RESTORE, utf8(JSON.stringify(restore)));
}

/** Returns the IDs of the latest restores that were applied or canceled. No later entry may use their images. */
export function readEndedRestores(database: Pick<Database, "get">): string[] {
  const value = database.get("meta", META_ENDED_RESTORES);
  return value === undefined
    ? []
    : parseStored(utf8Text(value), "the list of restores", z.array(z.string()));
}

/** Stores the latest of the IDs, and returns them. */
export function writeEndedRestores(database: Database, ids: readonly string[]): string[] {
  const latest = ids.slice(-ENDED_RESTORES_MAX);
  database.put("meta", META_ENDED_RESTORES, utf8(JSON.stringify(latest)));
  return latest;
}
