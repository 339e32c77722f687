/** Turns rows of the database into changes for watchers that catch up. */
import { assert } from "../base/assert.ts";
import { budget } from "../base/budget.ts";
import { encodeDeleted, isBareRevision } from "./record.ts";
import type { StoreCore } from "./store-core.ts";
import { CHANGE_DELETE, CHANGE_PUT, StoredChange } from "./stored-change.ts";
import type { ChangeReadOutcome, ChangeVisit } from "./types.ts";

/** See `ChangeSource.readChanges`. The caller has checked that the revision is not compacted. */
export function readChanges(
  core: StoreCore,
  revision: number,
  sub: number,
  visit: ChangeVisit,
): ChangeReadOutcome {
  const rows = core.database.rows(Math.max(revision, 0), sub);
  // Rows above the store's revision belong to an entry that is still being applied.
  while (rows.next() && rows.main <= core.revision) {
    const value = rows.value();
    budget.spendItem(value.length);
    if (isBareRevision(value)) continue;
    const { reader } = core;
    const { main } = rows;
    if (!reader.read(value))
      assert(false, `the record of revision ${main}.${rows.sub} can be read`);
    // The key is taken from the row, because a view of a new, small array is slow to create.
    const key = value.subarray(reader.keyStart, reader.keyEnd);
    const kv = rows.tombstone ? encodeDeleted(key, main) : value;
    const type = rows.tombstone ? CHANGE_DELETE : CHANGE_PUT;
    const created = !rows.tombstone && reader.version === 1;
    if (!visit(new StoredChange(type, main, rows.sub, kv, created, key))) return "stopped";
  }
  return "end";
}
