/** Reads the children of a prefix, and reads them again when keys may have changed. */
import { useState } from "hono/jsx/dom";
import type { KeyName } from "../state/key-name.ts";
import { readTree, type TreeEntry, treePath } from "../state/keys.ts";
import { useSeparators } from "../state/separators.ts";
import { type Loaded, useData } from "../state/use-data.ts";
import { useWrites } from "../state/writes.ts";

const EVERY_MS = 10_000;
const LIMIT = 200;
/** Most children in one answer of the member. Others are found by a search. */
const LIMIT_MAX = 10_000;
/** Longer lists are read only when the user does something. */
const POLLED_MAX = 1000;

export interface Children {
  /** Number of all keys below the prefix. */
  readonly count: number;
  readonly entries: readonly TreeEntry[];
  /** Whether the user may read all keys below the prefix. */
  readonly isReadable: boolean;
  /** Revision that is shown; undefined unless all keys are readable. */
  readonly revision: number | undefined;
  /** Whether these are all children. */
  readonly isAll: boolean;
  /** Loads more children; null if there are no more. */
  readonly showMore: (() => void) | null;
}

export function useTree(prefix: KeyName): Loaded<Children> {
  const [limit, setLimit] = useState(LIMIT);
  const separators = useSeparators();
  const path = treePath(prefix, limit, separators);
  const everyMs = limit > POLLED_MAX ? 0 : EVERY_MS;
  const page = useData(
    `${path} ${useWrites()}`,
    (signal) => readTree(path, separators, signal),
    everyMs,
  );
  if (page.data === undefined) return { ...page, data: undefined };
  const { count, entries, revision, next } = page.data;
  const isAll = next === undefined;
  const showMore = () => setLimit(Math.min(limit * 2, LIMIT_MAX));
  const data = {
    count,
    entries,
    isReadable: revision !== undefined,
    revision,
    isAll,
    showMore: isAll || limit === LIMIT_MAX ? null : showMore,
  };
  return { ...page, data };
}
