/** Records the restores into a running cluster, in replicated rows of the bucket `meta`. */
import { utf8, utf8Text } from "../base/bytes.ts";
import type { Database } from "./database.ts";

const META_LAST_RESTORE = utf8("cairnLastRestore");
const META_ENDED_RESTORES = utf8("cairnEndedRestores");
const ENDED_RESTORES_MAX = 64;

export interface LastRestore {
  /** ID of the image. */
  readonly id: string;
  /** Index of the log entry. */
  readonly index: number;
  /** Revision of the state that the restore replaced. */
  readonly previousRevision: number;
  readonly revision: number;
}

/** Returns null if the cluster was never restored. */
export function readLastRestore(database: Pick<Database, "get">): LastRestore | null {
  const value = database.get("meta", META_LAST_RESTORE);
  return value === undefined ? null : (JSON.parse(utf8Text(value)) as LastRestore);
}

export function writeLastRestore(database: Database, restore: LastRestore): void {
  database.put("meta", META_LAST_RESTORE, utf8(JSON.stringify(restore)));
}

/** Returns the IDs of the latest restores that were applied or canceled. No later entry may use their images. */
export function readEndedRestores(database: Pick<Database, "get">): string[] {
  const value = database.get("meta", META_ENDED_RESTORES);
  return value === undefined ? [] : (JSON.parse(utf8Text(value)) as string[]);
}

/** Stores the latest of the IDs, and returns them. */
export function writeEndedRestores(database: Database, ids: readonly string[]): string[] {
  const latest = ids.slice(-ENDED_RESTORES_MAX);
  database.put("meta", META_ENDED_RESTORES, utf8(JSON.stringify(latest)));
  return latest;
}
