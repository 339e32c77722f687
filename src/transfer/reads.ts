/** Reads keys in pages and batches, and retries while the cluster is unavailable. */
import { backoffDelayMs } from "../base/backoff-delay.ts";
import type { Failure, Page, Selection, Store, StoredRecord } from "./store.ts";

export const ATTEMPTS_MAX = 8;
const RETRY_DELAY_MS = 100;
const RETRY_DELAY_MS_MAX = 3000;

/** Size that a page should have. Its number of keys is estimated from the previous page. */
const PAGE_BYTES = 1 << 20;
const FIRST_PAGE_KEYS = 16;
const PAGE_KEYS_MAX = 512;

/** Retries a call while the cluster is unavailable or overloaded, unless `isHandled` accepts the error. */
export async function withRetries<Result>(
  store: Store,
  call: () => Promise<Result>,
  isHandled?: (failure: Failure) => boolean,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await call();
    } catch (error) {
      if (attempt === ATTEMPTS_MAX || store.sleep === undefined) throw error;
      const failure = store.failureOf(error);
      if ((failure !== "unavailable" && failure !== "overloaded") || isHandled?.(failure))
        throw error;
      await store.sleep(backoffDelayMs(attempt, RETRY_DELAY_MS, RETRY_DELAY_MS_MAX));
    }
  }
}

/** Returns whether a read may succeed with fewer keys. A member at its memory limit reports an overload. */
function needsFewerKeys(failure: Failure | undefined, keyCount: number): boolean {
  return keyCount > 1 && (failure === "tooLarge" || failure === "overloaded");
}

/** Every rejected read costs the member memory, so the next one is much smaller. */
function reducedCount(keyCount: number): number {
  return Math.min(Math.ceil(keyCount / 4), FIRST_PAGE_KEYS);
}

/** Reads the first key of a selection, which also yields the current revision. */
export function peek(store: Store, selection: Selection): Promise<Page> {
  const request = { ...selection, after: undefined, revision: 0, limit: 1 };
  return withRetries(store, () => store.readPage(request));
}

/** Reads one key at a revision, or at the latest one for 0. */
export async function readKeyAt(
  store: Store,
  key: Uint8Array,
  revision: number,
): Promise<StoredRecord | undefined> {
  const request = { key, isPrefix: false, after: undefined, revision, limit: 1 };
  return (await withRetries(store, () => store.readPage(request))).records[0];
}

export interface ScanOptions {
  /** Revision to read. With 0, all pages have the revision of the first; with "latest", each has its own. */
  readonly revision: number | "latest";
  /** If this is set, a compaction is reported here and the scan continues with the latest state. */
  readonly onCompacted?: () => void;
}

/** Yields all pages of a selection, and at least one. */
export async function* scan(
  store: Store,
  { key, isPrefix }: Selection,
  options: ScanOptions,
): AsyncGenerator<Page, void, void> {
  let { revision } = options;
  let after: Uint8Array | undefined;
  for (let limit = FIRST_PAGE_KEYS; ;) {
    const request = { key, isPrefix, after, limit, revision: revision === "latest" ? 0 : revision };
    let page: Page;
    try {
      page = await withRetries(
        store,
        () => store.readPage(request),
        (failure) => needsFewerKeys(failure, limit),
      );
    } catch (error) {
      const failure = store.failureOf(error);
      if (needsFewerKeys(failure, limit)) limit = reducedCount(limit);
      else if (failure === "compacted" && revision !== "latest" && options.onCompacted) {
        options.onCompacted();
        revision = "latest";
      } else throw error;
      continue;
    }
    yield page;
    if (!page.hasMore) return;
    if (revision === 0) revision = page.revision;
    after = page.records.at(-1)!.key;
    const bytes = page.records.reduce((sum, each) => sum + each.key.length + each.value.length, 0);
    const fitting = Math.ceil((page.records.length * PAGE_BYTES) / bytes);
    limit = Math.min(fitting, 4 * limit, PAGE_KEYS_MAX);
  }
}

/** Limits of one transaction. They start at etcd's defaults and shrink when a member rejects a request. */
export class Limits {
  operationsMax: number;
  bytesMax = 1 << 20;
  readKeysMax = 128;

  constructor({ operationsMax = 128 }: Store) {
    this.operationsMax = operationsMax;
  }
}

/** Reads the latest state of any number of keys. */
export async function readKeys(
  store: Store,
  limits: Limits,
  keys: readonly Uint8Array[],
): Promise<(StoredRecord | undefined)[]> {
  const records: (StoredRecord | undefined)[] = [];
  for (
    let countMax = Math.min(limits.operationsMax, limits.readKeysMax);
    records.length < keys.length;
  ) {
    const part = keys.slice(records.length, records.length + countMax);
    try {
      const isHandled = (failure: Failure): boolean => needsFewerKeys(failure, part.length);
      records.push(...(await withRetries(store, () => store.readKeys(part), isHandled)));
    } catch (error) {
      const failure = store.failureOf(error);
      if (needsFewerKeys(failure, part.length))
        countMax = limits.readKeysMax = reducedCount(part.length);
      else if (failure === "tooManyOperations" && part.length > 1) {
        countMax = limits.operationsMax = Math.ceil(part.length / 2);
      } else throw error;
    }
  }
  return records;
}
