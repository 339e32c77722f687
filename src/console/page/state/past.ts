/** Compares the keys below a prefix with an earlier state. */

import { countOf } from "../text/format.ts";
import { runnable, undeleteCommand } from "./commands.ts";
import { type KeyName, nameOfJson } from "./key-name.ts";
import type { Names } from "./keys.ts";
import { getJson, Problem } from "./requests.ts";
import type { Seen } from "./writes.ts";

export interface ChangeSince {
  readonly name: KeyName;
  readonly kind: "created" | "changed" | "deleted";
  /** Current state; null if the key is gone. */
  readonly now: Seen | null;
}

/** Maximum number of keys that the page compares and restores at once. */
export const KEYS_MAX = 20_000;

/** Returns the newest revision at a time, such as "10m" ago. */
export async function revisionAt(
  prefix: KeyName,
  time: string,
  signal?: AbortSignal,
): Promise<number> {
  const at = encodeURIComponent(time);
  return (await getJson<Names>(`/kv/${prefix}?list=json&keys&limit=1&at=${at}`, signal)).revision;
}

/** Returns null if there are too many. */
async function keysBelow(
  prefix: KeyName,
  revision: number | null,
  signal?: AbortSignal,
): Promise<Map<KeyName, Seen> | null> {
  const past = revision === null ? "" : `&revision=${revision}`;
  const path = `/kv/${prefix}?list=json&keys&limit=${KEYS_MAX}${past}`;
  const { next, entries } = await getJson<Names>(path, signal);
  if (next !== undefined) return null;
  return new Map(entries.map((entry) => [nameOfJson(entry.key), entry]));
}

export async function changesSince(
  prefix: KeyName,
  revision: number,
  signal?: AbortSignal,
): Promise<ChangeSince[]> {
  const before = await keysBelow(prefix, revision, signal);
  const after = await keysBelow(prefix, null, signal);
  if (before === null || after === null) {
    throw new Problem(
      -1,
      `This page cannot compare more than ${countOf(KEYS_MAX, "key")}. ` +
        `To list and restore the deleted keys, run: ${runnable(undeleteCommand(prefix, revision))}`,
    );
  }
  const changes: ChangeSince[] = [];
  for (const name of before.keys()) {
    const now = after.get(name);
    if (now === undefined) changes.push({ name, kind: "deleted", now: null });
    else if (now.revision > revision) changes.push({ name, kind: "changed", now });
  }
  for (const [name, now] of after) {
    if (!before.has(name)) changes.push({ name, kind: "created", now });
  }
  return changes;
}
