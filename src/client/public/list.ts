/** Reads ranges of any size in pages, all at one revision. */
import {
  type KeyValue,
  type RangeRequestInit,
  RangeRequestSortOrder,
  type RangeResponse,
} from "../../api/index.ts";
import { concatBytes, type KeyRange } from "../../base/bytes.ts";
import { KvError } from "./errors.ts";
import type { CallOptions, Scope } from "./scope.ts";

/**
 * Options of `kv.list`.
 *
 * @example
 * for await (const { key } of kv.list("logs/", { reverse: true, limit: 10 })) console.log(key);
 */
export interface ListOptions extends CallOptions {
  /** Leave out the values. */
  readonly keysOnly?: boolean | undefined;
  /** Read as of this revision instead of the newest. */
  readonly at?: number | undefined;
  /** From the last key to the first. */
  readonly reverse?: boolean | undefined;
  /** Most entries to read. */
  readonly limit?: number | undefined;
}

export interface Page {
  readonly clusterId: bigint;
  readonly revision: number;
  readonly kvs: readonly KeyValue[];
}

const FIRST_PAGE_KEYS = 100;
const PAGE_KEYS_MAX = 20_000;
/** Pages grow below this size and shrink above four times as much. */
const PAGE_BYTES = 512 * 1024;
const NEXT_KEY = new Uint8Array(1);

export async function* pagesOf(
  scope: Scope,
  range: KeyRange,
  options: ListOptions,
  read = (request: RangeRequestInit) => scope.calls.range(request, scope.optionsOf(options)),
): AsyncGenerator<Page, void, void> {
  let { key, range_end } = range;
  let revision = options.at ?? 0;
  let left = options.limit ?? Number.POSITIVE_INFINITY;
  let pageKeys = FIRST_PAGE_KEYS;
  const { keysOnly: keys_only = false, reverse = false } = options;
  const sort_order = reverse ? RangeRequestSortOrder.DESCEND : RangeRequestSortOrder.NONE;
  while (left > 0) {
    const limit = Math.min(left, pageKeys);
    const request: RangeRequestInit = { key, range_end, revision, limit, keys_only, sort_order };
    let page: RangeResponse;
    try {
      page = await read(request);
    } catch (error) {
      // The next values may be a thousand times as large as those before.
      if (!(error instanceof KvError && error.code === "LIMIT") || limit === 1) throw error;
      pageKeys = Math.ceil(limit / 10);
      continue;
    }
    const { header, kvs, more } = page;
    revision ||= header?.revision ?? 0;
    yield { clusterId: header?.cluster_id ?? 0n, revision, kvs };
    left -= kvs.length;
    if (!more || kvs.length === 0) return;
    const last = kvs[kvs.length - 1]!.key;
    if (reverse) range_end = last;
    else key = concatBytes([last, NEXT_KEY]);
    pageKeys = nextPageKeys(pageKeys, kvs);
  }
}

function nextPageKeys(pageKeys: number, kvs: readonly KeyValue[]): number {
  let bytes = 0;
  for (const kv of kvs) bytes += kv.key.length + kv.value.length;
  if (bytes < PAGE_BYTES) return Math.min(PAGE_KEYS_MAX, pageKeys * 2);
  return bytes > 4 * PAGE_BYTES ? Math.max(1, pageKeys >> 2) : pageKeys;
}
