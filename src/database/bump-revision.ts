import { META_FINISHED_COMPACTION, META_SCHEDULED_COMPACTION } from "./buckets.ts";
import type { Database } from "./database.ts";
import { revisionKey, revisionKeyMain } from "./revision-key.ts";

const NO_BYTES = new Uint8Array(0);

/**
 * Raises the revision with a row that has no key, and marks everything before it as compacted. So
 * clients that have seen revisions that this state lacks start again. Returns the revision before
 * and after. No store may be open over the database.
 */
export function bumpRevision(
  database: Database,
  bump: number,
): { readonly before: number; readonly after: number } {
  const before = latestRevision(database);
  const after = before + bump;
  database.appendRevision(after, 0, false, NO_BYTES);
  database.put("meta", META_SCHEDULED_COMPACTION, revisionKey(after, 0, false));
  return { before, after };
}

/**
 * Returns the latest revision. Its row may have been compacted away, so the compaction marks count,
 * too.
 */
export function latestRevision(database: Database): number {
  const rows = database.cursor("key");
  let latest = rows.last() ? revisionKeyMain(rows.key()) : 0;
  for (const key of [META_SCHEDULED_COMPACTION, META_FINISHED_COMPACTION]) {
    const compacted = database.get("meta", key);
    if (compacted !== undefined) latest = Math.max(latest, revisionKeyMain(compacted));
  }
  return latest;
}
