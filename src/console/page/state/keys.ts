/** Keys from the member's API for people. */
import type {
  DecodedValue,
  History,
  JsonBytes,
  TreePage as TreeAnswer,
} from "../../../api/answers/index.ts";
import { SAMPLED_KEYS } from "../../../base/sampled-keys.ts";
import { countText } from "../text/format.ts";
import { type KeyName, nameOfJson, queryField } from "./key-name.ts";
import { GONE, getJson, Problem } from "./requests.ts";
import { cursorIn, type Page } from "./use-pages.ts";
import type { Seen } from "./writes.ts";

export type Revision = History["entries"][number];
export type Manager = DecodedValue["managers"][number];
export type ValueForm = DecodedValue["type"];

type AnsweredEntry = TreeAnswer["entries"][number];

export interface TreeEntry extends Omit<AnsweredEntry, "name" | "count"> {
  readonly name: KeyName;
  /** Number of keys that begin with the name. */
  readonly count?: number;
  /** True if it stands for the keys below it. */
  readonly isPrefix: boolean;
  /** True if its size was extrapolated from a sample. */
  readonly isEstimate?: boolean;
}

/** A page of the children of a prefix. Its size and total count keys. */
export interface TreePage extends Page {
  readonly entries: readonly TreeEntry[];
  readonly total: number;
  /** Size of the keys on this page. */
  readonly bytes: number;
  readonly isEstimate: boolean;
  /** Revision that is shown; undefined unless the user may read all keys below the prefix. */
  readonly revision: number | undefined;
}

const CHILDREN_MAX = 200;

export async function readTree(
  prefix: KeyName,
  separators: string,
  after: KeyName | undefined,
  signal?: AbortSignal,
): Promise<TreePage> {
  const path = `/kv/${prefix}?tree&limit=${CHILDREN_MAX}&separator=${separators}`;
  const page = await getJson<TreeAnswer>(path + queryField("after", after), signal);
  const entries = page.entries.map(({ name: given, ...entry }) => {
    const name = nameOfJson(given);
    const { isKey, count } = entry;
    const isPrefix = !isKey || (separators.includes(name.at(-1)!) && count > 1);
    return { ...entry, name, isPrefix, isEstimate: count > SAMPLED_KEYS };
  });
  return {
    entries,
    revision: page.revision,
    total: page.count,
    size: entries.reduce((sum, { count }) => sum + count, 0),
    bytes: entries.reduce((sum, { bytes = 0 }) => sum + bytes, 0),
    isEstimate: entries.some(({ isEstimate }) => isEstimate),
    next: cursorIn(page.next, "after"),
  };
}

/** A page of a list of keys without their values. */
export interface Names {
  readonly revision: number;
  readonly next?: string;
  readonly entries: readonly (Seen & { readonly key: JsonBytes })[];
}

export interface Entry extends Seen {
  readonly value: JsonBytes;
}

const NOT_FOUND = 404;

/** Reads the latest change of a key without its value, and the revision of the last compaction. */
export function readLatestChange(name: KeyName, signal?: AbortSignal): Promise<History> {
  return getJson<History>(`/kv/${name}?history&decode&limit=1`, signal);
}

/**
 * Returns a revision at which the value that a key had at `revision` can be read. A compaction keeps the value that
 * was current then, but only at the compaction's own revision.
 */
export async function readableRevision(
  name: KeyName,
  revision: number,
  signal?: AbortSignal,
): Promise<number> {
  const { compacted } = await readLatestChange(name, signal);
  if (revision >= compacted) return revision;
  const path = `/kv/${name}?history&decode&limit=1&revision=${compacted}`;
  const [kept] = (await getJson<History>(path, signal)).entries;
  if (kept?.type === "put" && kept.revision <= revision) return compacted;
  throw new Problem(
    GONE,
    `The value of revision ${countText(revision)} is gone from the cluster, because the history ` +
      `before revision ${countText(compacted)} was compacted.`,
  );
}

/** Reads a key with its stored value, or returns null if it does not exist. */
export async function readEntry(
  name: KeyName,
  revision?: string,
  signal?: AbortSignal,
): Promise<Entry | null> {
  try {
    const past = revision
      ? `?revision=${await readableRevision(name, Number(revision), signal)}`
      : "";
    return await getJson<Entry>(`/kv/${name}${past}`, signal);
  } catch (error) {
    if (error instanceof Problem && error.status === NOT_FOUND) return null;
    throw error;
  }
}
