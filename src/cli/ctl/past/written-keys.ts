/** Takes the keys that may differ between two states from the history, if that is cheaper than reading all keys. */
import { type KeyRange, latin1Bytes, latin1Text } from "../../../base/bytes.ts";
import { replayEvents } from "./key-changes.ts";
import { knownPast, type PastState } from "./past-state.ts";

/** Fewer keys are read as fast as a watch is opened. */
const RANGE_KEYS_MIN = 1000;
/** Costs are counted in bytes of events. This is the cost of an empty event, and of a key in a scan. */
const ITEM_BYTES = 64;
/** Cost of the two reads of a key that was written. */
const LOOKUP_BYTES = 32 * ITEM_BYTES;
/** Bounds the memory of the keys. */
const REPLAY_BYTES_MAX = 64 << 20;

export type HistoryState = Pick<PastState, "range" | "revision" | "liveSession">;

/** Returns the keys that were written between the states in ascending order, or null if the range must be scanned. */
export async function writtenKeys(
  before: HistoryState,
  after: HistoryState,
  range: KeyRange,
): Promise<Uint8Array[] | null> {
  const session = before.liveSession();
  if (session === null || after.liveSession() === null || !range.range_end?.length) return null;
  // These reads also fix the current revision.
  const first = { ...range, keys_only: true, limit: 1 };
  const [old, now] = [await before.range(first), await after.range(first)];
  const count = Math.max(old.count, now.count);
  const [start, last] = [before.revision + 1, after.revision];
  if (count < RANGE_KEYS_MIN || start > last + 1 || last - start > count) return null;
  const names = new Set<string>();
  let leftBytes = Math.min(REPLAY_BYTES_MAX, count * ITEM_BYTES);
  if (Math.abs(old.count - now.count) * LOOKUP_BYTES > leftBytes) return null;
  try {
    // Some releases of etcd report a watcher's progress before its events, and its proxy never does.
    if ((await knownPast(session)) === null) return null;
    const gap = await replayEvents(session, { ...range, fragment: true }, start, last, ({ kv }) => {
      const name = latin1Text(kv!.key);
      leftBytes -= ITEM_BYTES + name.length + kv!.value.length;
      if (!names.has(name)) leftBytes -= LOOKUP_BYTES;
      if (leftBytes < 0) throw new Error("the history is too long");
      names.add(name);
    });
    // A watch may begin at the revision of a compaction, although a restore has no events there.
    if (gap !== null || (await knownPast(session))!.compact_revision >= start) return null;
  } catch {
    // The scan does not need the history, and reports any error that affects it too.
    return null;
  }
  return [...names].sort().map(latin1Bytes);
}
