/** The past of keys: all changes of one, and the revision that belongs to a time. */
import { errCompacted, type KeyChange, type KeyValue } from "../../api/index.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { parsePointInTime } from "../../base/point-in-time.ts";
import { historyProblem, revisionAtRequest } from "../../client/index.ts";
import { numbersOf, Refusal } from "./answers.ts";
import { largeJsonResponse } from "./json-texts.ts";
import { hold } from "./member-calls.ts";
import { pagePath } from "./names.ts";
import { type Call, flag, optional, revision, timeText } from "./operation.ts";

export const pastFields = {
  revision: optional(revision, "Read at this revision."),
  at: optional(
    timeText,
    "Read at a point in time: a duration before now (10m, 2d) or a timestamp " +
      "(2026-12-24T10:05Z). The default time zone is the member's.",
  ),
  history: optional(
    flag,
    "List the changes of the key, latest first. With decode, each change " +
      "shows the value's size and who wrote it, instead of the value itself.",
  ),
};

type PastCall = Call<{
  readonly revision?: number | undefined;
  readonly at?: string | undefined;
  readonly limit?: number | undefined;
  readonly decode?: string | undefined;
  readonly stale?: string | undefined;
}>;

/** Returns the revision to read at; 0 for the newest. */
export async function revisionOf({ query, client, signal }: PastCall): Promise<number> {
  const { revision: given, at } = query;
  if (at === undefined) return given ?? 0;
  if (given !== undefined) throw new Refusal(400, "at and revision are mutually exclusive");
  // The plus sign of an offset arrives as a space unless the client has escaped it.
  const text = at.replace(/(:[\d.,]+ ?) (?=\d\d(?::?\d\d)?$)/, "$1+");
  const time = parsePointInTime(text, client.clock.wallMs());
  if (typeof time === "string") throw new Refusal(400, `at: ${time}`);
  const request = revisionAtRequest(time, query.stale !== undefined);
  const answer = await client.history.revisionAt(request, { signal });
  if (answer.revision === 0) throw historyProblem(answer);
  return answer.revision;
}

export async function answerHistory(call: PastCall, revision: number): Promise<Response> {
  const { name: key, query, client, signal, memory } = call;
  const { limit, decode, stale } = query;
  const serializable = stale !== undefined;
  const found = await client.history.keyHistory({ key, revision, limit, serializable }, { signal });
  const sizeOf = ({ event }: KeyChange): number => event!.kv!.key.length + event!.kv!.value.length;
  hold(
    memory,
    found.changes.reduce((sum, change) => sum + sizeOf(change), 0),
  );
  const writers = decode === undefined ? null : await writersOf(call, found.changes);
  const entries = found.changes.map((change, i) => {
    const { type, kv } = change.event!;
    if (type !== 0) return entryOfChange(change, {});
    if (writers === null) return entryOfChange(change, { value: kv!.value });
    return entryOfChange(change, { bytes: kv!.value.length, writer: writers[i] || undefined });
  });
  const nextPage = () =>
    pagePath(key, [
      "history",
      decode !== undefined && "decode",
      serializable && "stale",
      limit && `limit=${limit}`,
      `revision=${entries.at(-1)!.revision - 1}`,
    ]);
  const next = found.more ? { next: nextPage() } : {};
  return largeJsonResponse(call, { compacted: found.compact_revision, entries, ...next });
}

/** Returns the program that made each change of an object of Kubernetes, or "". The latest change is first. */
async function writersOf(call: PastCall, changes: readonly KeyChange[]): Promise<string[]> {
  // The table of Kubernetes' fields is large, and most members never need it.
  const { readManagers, writerOf } = await import("../../inspect/kubernetes/index.ts");
  const records = changes.map(({ event }) => event!.kv!).reverse();
  if (records.length === 0) return [];
  const older = await valueBefore(call, records[0]!);
  let before = older === null ? null : await call.runAlone(readManagers(older));
  const writers: string[] = [];
  for (const { value } of records) {
    const after = await call.runAlone(readManagers(value));
    writers.push(before === null ? "" : writerOf(before, after));
    before = after;
  }
  return writers.reverse();
}

/** Returns the value that a change replaced, or null if it was compacted. */
async function valueBefore(
  { encoded, name: key }: PastCall,
  { version, mod_revision }: KeyValue,
): Promise<Uint8Array | null> {
  if (version <= 1) return EMPTY_BYTES;
  try {
    const { kvs } = await encoded.range({ key, revision: mod_revision - 1, serializable: true });
    return kvs[0]?.value ?? null;
  } catch (error) {
    if (error === errCompacted) return null;
    throw error;
  }
}

function entryOfChange({ event, second }: KeyChange, shown: object) {
  const { type, kv } = event!;
  const { revision, version, lease, expiresAt, ttlMs } = numbersOf(kv!);
  return {
    revision,
    ...(second > 0 && { time: new Date(second * 1000).toISOString() }),
    type: type === 1 ? "delete" : "put",
    ...shown,
    lease,
    expiresAt,
    ttlMs,
    version,
  };
}
