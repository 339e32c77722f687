/** The direct children of a prefix with their number of keys, so that a large store opens like a folder. */
import { budget, type Steps } from "../../base/budget.ts";
import { compareBytes, copyBytes, latin1Bytes, rangeOfPrefix } from "../../base/bytes.ts";
import { childrenOf, type KeyChild } from "../../client/index.ts";
import { largeJsonResponse, pathAfter, type RenderedJson } from "./json-texts.ts";
import { hold } from "./member-calls.ts";
import { pagePath, urlOfField } from "./names.ts";
import type { Call } from "./operation.ts";
import { type ReadablePart, readablePart } from "./readable-part.ts";
import { runSettled } from "./run-settled.ts";

const LIMIT = 1000;
const LIMIT_MAX = 10_000;
/** Size of the names at which a page ends before its limit. */
const NAME_BYTES_MAX = 4 * 1024 * 1024;
/** Budget units for finding a child among keys that have been read. */
const CHILD_UNITS = 3;

interface TreeQuery {
  readonly separator?: string | undefined;
  readonly limit?: number | undefined;
  readonly after?: string | undefined;
  readonly revision?: number | undefined;
  readonly stale?: string | undefined;
}

export async function answerTree(call: Call<TreeQuery>): Promise<Response> {
  const { name: prefix, query, memory } = call;
  const part = await readablePart(call, rangeOfPrefix(prefix));
  const limit = Math.min(query.limit || LIMIT, LIMIT_MAX);
  const children: KeyChild[] = [];
  let nameBytes = 0;
  let next: RenderedJson | undefined;
  for await (const child of childrenIn(call, part)) {
    if (children.length === limit || nameBytes > NAME_BYTES_MAX) {
      next = nextPage(call, children.at(-1)!.name);
      break;
    }
    hold(memory, 2 * child.name.length);
    budget.spend(CHILD_UNITS);
    nameBytes += child.name.length;
    // The name may be a view of a much longer key.
    children.push({ ...child, name: copyBytes(child.name) });
  }
  const { revision, count, isWhole } = part;
  // Only recent sizes of whole children are known.
  const sizes =
    query.revision || !isWhole ? [] : await runSettled(call, sizesOf(call, children, revision));
  function* entries(): Generator<object, void> {
    for (const [i, { name, count, isKey }] of children.entries()) {
      yield { name, count, bytes: sizes[i], isKey };
    }
  }
  const page = { revision: isWhole ? revision : undefined, count, next, entries: entries() };
  return largeJsonResponse(call, page);
}

function* sizesOf(
  { member }: Call,
  children: readonly KeyChild[],
  revision: number,
): Steps<(number | undefined)[]> {
  const sizes: (number | undefined)[] = [];
  for (const { name, rangeEnd, count } of children) {
    sizes.push(yield* member.bytesOfRange(name, rangeEnd, revision, count));
    if (budget.isSpent()) yield;
  }
  return sizes;
}

/** A child that lies in several spans comes once, with the keys of all. */
async function* childrenIn(
  { name: prefix, query, encoded }: Call<TreeQuery>,
  { spans, revision }: ReadablePart,
): AsyncGenerator<KeyChild, void, void> {
  const after = query.after === undefined ? undefined : latin1Bytes(query.after);
  const separators = query.separator === undefined ? undefined : latin1Bytes(query.separator);
  const asked = { prefix, after, separators, revision, serializable: true };
  let last = null as KeyChild | null;
  for (const within of spans) {
    for await (const child of childrenOf(encoded, { ...asked, within })) {
      if (last !== null && compareBytes(last.name, child.name) === 0) {
        last = { ...last, count: last.count + child.count };
        continue;
      }
      if (last !== null) yield last;
      last = child;
    }
  }
  if (last !== null) yield last;
}

/** A page shows the newest keys, unless a revision was asked for. */
function nextPage({ name, query }: Call<TreeQuery>, last: Uint8Array): RenderedJson {
  const { limit, revision, stale, separator } = query;
  const path = pagePath(name, [
    "tree",
    separator && `separator=${urlOfField(latin1Bytes(separator))}`,
    stale !== undefined && "stale",
    limit && `limit=${limit}`,
    revision && `revision=${revision}`,
  ]);
  return pathAfter(path, last);
}
