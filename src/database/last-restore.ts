/** Records the last restore into a running cluster, in a replicated row of the bucket `meta`. */
import { utf8, utf8Text } from "../base/bytes.ts";
import type { Database } from "./database.ts";

const META_LAST_RESTORE = utf8("cairnLastRestore");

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
