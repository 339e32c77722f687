/** Keys from the member's API for people. */
import type {
  DecodedValue,
  History,
  JsonBytes,
  TreePage as TreeAnswer,
} from "../../../api/answers/index.ts";
import { type KeyName, nameOfJson } from "./key-name.ts";
import { getJson, Problem } from "./requests.ts";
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
}

export interface TreePage extends Omit<TreeAnswer, "entries"> {
  readonly entries: readonly TreeEntry[];
}

export function treePath(prefix: KeyName, limit: number, separators: string): string {
  return `/kv/${prefix}?tree&limit=${limit}&separator=${separators}`;
}

export async function readTree(
  path: string,
  separators: string,
  signal?: AbortSignal,
): Promise<TreePage> {
  const page = await getJson<TreeAnswer>(path, signal);
  const entries = page.entries.map(({ name: given, ...entry }) => {
    const name = nameOfJson(given);
    const { isKey, count } = entry;
    return { ...entry, name, isPrefix: !isKey || (separators.includes(name.at(-1)!) && count > 1) };
  });
  return { ...page, entries };
}

export interface Entry extends Seen {
  readonly value: JsonBytes;
}

const NOT_FOUND = 404;

/** Reads a key with its stored value, or returns null if it does not exist. */
export async function readEntry(
  name: KeyName,
  revision?: string,
  signal?: AbortSignal,
): Promise<Entry | null> {
  try {
    return await getJson<Entry>(`/kv/${name}${revision ? `?revision=${revision}` : ""}`, signal);
  } catch (error) {
    if (error instanceof Problem && error.status === NOT_FOUND) return null;
    throw error;
  }
}
