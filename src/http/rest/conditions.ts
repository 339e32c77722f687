/** Evaluates If-Match and If-None-Match (RFC 9110, 13.1). The entity tag of a key is its revision. */
import {
  CompareCompareResult,
  CompareCompareTarget,
  type CompareInit,
  type RequestOpInit,
  type TxnResponse,
} from "../../api/index.ts";
import type { EtcdClient } from "../../client/index.ts";
import { entityTag, Refusal } from "./answers.ts";

/** Maximum number of entity tags in a header of a write. */
const TAGS_MAX = 32;

/** Makes a change if the key is in the state that the headers name. */
export async function changeIf(
  client: EtcdClient,
  headers: Headers,
  key: Uint8Array,
  change: RequestOpInit,
): Promise<TxnResponse> {
  const compare = await comparesOf(client, headers, key);
  // Without a condition, nothing is read: the user may have no permission for that.
  const failure = compare.length === 0 ? [] : [{ request_range: { key, keys_only: true } }];
  const answer = await client.kv.txn({ compare, success: [change], failure });
  if (answer.succeeded) return answer;
  const present = answer.responses[0]!.response_range!.kvs[0];
  throw present === undefined
    ? new Refusal(412, "there is no such key")
    : otherRevision(present.mod_revision);
}

/** Returns whether a read of an existing key is answered with 304. Throws if If-Match fails. */
export function isNotModified(headers: Headers, revision: number): boolean {
  const matches = (tags: string): boolean => tags === "*" || revisionsOf(tags).includes(revision);
  const required = headers.get("if-match");
  if (required !== null && !matches(required)) throw otherRevision(revision);
  return matches(headers.get("if-none-match") ?? "");
}

function otherRevision(revision: number): Refusal {
  return new Refusal(412, `the key has revision ${revision}`, { ETag: entityTag(revision) });
}

async function comparesOf(
  client: EtcdClient,
  headers: Headers,
  key: Uint8Array,
): Promise<CompareInit[]> {
  const { EQUAL, NOT_EQUAL } = CompareCompareResult;
  const compares: CompareInit[] = [];
  const add = (result: number, mod_revision: number): void => {
    compares.push({ key, target: CompareCompareTarget.MOD, result, mod_revision });
  };
  const excluded = checkedTags(headers, "If-None-Match");
  const required = checkedTags(headers, "If-Match");
  // A key that does not exist has revision 0.
  if (excluded === "*") add(EQUAL, 0);
  else for (const revision of excluded) add(NOT_EQUAL, revision);
  if (required === "*") add(NOT_EQUAL, 0);
  else if (required.length === 1) add(EQUAL, required[0]!);
  else if (required.length > 1) {
    // A transaction has no "or", so it compares with the listed revision that the key has now.
    const current = (await client.kv.range({ key, keys_only: true })).kvs[0]?.mod_revision ?? 0;
    add(EQUAL, required.includes(current) ? current : required[0]!);
  }
  return compares;
}

/** Returns no revisions only if the header is missing. */
function checkedTags(headers: Headers, name: string): "*" | readonly number[] {
  const tags = headers.get(name);
  if (tags === null) return [];
  if (tags === "*") return tags;
  const revisions = revisionsOf(tags);
  if (revisions.length > TAGS_MAX || revisions.some(Number.isNaN)) {
    throw new Refusal(400, `${name} must be * or up to ${TAGS_MAX} revisions`);
  }
  return revisions;
}

/** A tag that is not a revision gives NaN. Quotes may be missing, because shells remove them. */
function revisionsOf(tags: string): number[] {
  return tags.split(",").map((tag) => Number(/^(?:W\/)?"?([0-9]{1,15})"?$/.exec(tag.trim())?.[1]));
}
