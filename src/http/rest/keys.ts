/** Single keys: read, write, delete. The revision of a key is its entity tag. */
import * as z from "zod/mini";
import { decodedValue, entry, history, treePage } from "../../api/answers/index.ts";
import {
  CompareCompareResult,
  CompareCompareTarget,
  type CompareInit,
  type RequestOpInit,
  type TxnResponse,
} from "../../api/index.ts";
import { prefixRangeEnd } from "../../base/bytes.ts";
import type { EtcdClient } from "../../client/index.ts";
import { sizedResponse } from "../fetch/sized-response.ts";
import { entityTag, jsonAnswer, Refusal } from "./answers.ts";
import { decodedOf, decodeQuery } from "./decoded.ts";
import { answerHistory, pastFields, revisionOf } from "./history.ts";
import { entryTexts, largeJsonResponse, RenderedJson } from "./json-texts.ts";
import { answerList, listQuery } from "./lists.ts";
import { hold } from "./member-calls.ts";
import { exactText } from "./names.ts";
import { duration, flag, leaseId, type Operation, operation, optional } from "./operation.ts";
import { answerTree } from "./tree.ts";

const MS_PER_SECOND = 1000;

const CONDITIONS = {
  "If-Match": 'Only if this is the revision of the key; "*": only if the key exists.',
  "If-None-Match": '"*": only if there is no such key.',
};
const REFUSED = "The key is in another state. ETag has its revision.";

const readKey = operation({
  method: "GET",
  path: "/kv/{name}",
  summary: "Read a value, or see which keys begin with the name",
  query: z.extend(listQuery, {
    tree: optional(flag, "Prefixes and keys right below the name, with the number of their keys."),
    ...decodeQuery,
    ...pastFields,
    stale: optional(
      flag,
      "Let this member answer alone, even if it has not heard the newest changes.",
    ),
  }),
  headers: {
    Accept: "application/json: the value with its revision, version and lease.",
    "If-None-Match": "Revision that the client has already.",
  },
  answers: {
    200: "The value as it was written. ETag has its revision.",
    304: "The value is the one that the client has.",
    404: "There is no such key.",
    410: "The revision was compacted, or that of the time.",
  },
  result: z.union([entry, decodedValue, treePage, history]),
  async run(call) {
    const { name: key, query, request, encoded, memory } = call;
    const revision = await revisionOf(call);
    const past = { ...call, query: { ...query, revision } };
    if (query.list !== undefined) return answerList(past);
    if (query.tree !== undefined) return answerTree(past);
    if (key.length === 0) throw new Refusal(400, "name a key, or add ?list to see the keys");
    if (query.history !== undefined) return answerHistory(call, revision);
    const range = { key, revision, serializable: query.stale !== undefined };
    const found = (await encoded.range(range)).kvs[0];
    if (found === undefined) throw new Refusal(404, "there is no such key (?list shows others)");
    const headers = { ETag: entityTag(found.mod_revision), Vary: "Accept" };
    if (revisionOfTag(request.headers.get("if-none-match") ?? "") === found.mod_revision) {
      return new Response(null, { status: 304, headers });
    }
    if (query.decode !== undefined) {
      return largeJsonResponse(call, await decodedOf(call, found), headers);
    }
    if (request.headers.get("accept")?.includes("application/json") === true) {
      hold(memory, found.value.length);
      return largeJsonResponse(call, new RenderedJson(entryTexts(found)), headers);
    }
    const isText = exactText(found.value) !== null && !found.value.includes(0);
    const type = isText ? "text/plain; charset=utf-8" : "application/octet-stream";
    return sizedResponse(found.value, 200, { "Content-Type": type, ...headers });
  },
});

const writeKey = operation({
  method: "PUT",
  path: "/kv/{name}",
  summary: "Write a value",
  query: z.strictObject({
    ttl: optional(duration, "The key vanishes after this time."),
    lease: optional(leaseId, "The key vanishes with this lease."),
  }),
  headers: CONDITIONS,
  body: "bytes",
  answers: { 200: "Written. The answer and ETag have the new revision.", 412: REFUSED },
  result: z.strictObject({
    revision: z.int(),
    lease: z.optional(z.string()),
    ttl: z.optional(z.int()),
  }),
  async run({ name: key, query, body: value, request, client }) {
    const { ttl } = query;
    const write = async (lease: bigint | undefined) => {
      const written = { request_put: { key, value, lease } };
      const { header } = await changeIf(client, request.headers, key, written);
      return header!.revision;
    };
    if (ttl === undefined) {
      const written = await write(query.lease);
      return jsonAnswer({ revision: written }, { ETag: entityTag(written) });
    }
    if (query.lease !== undefined) throw new Refusal(400, "ttl and lease exclude each other");
    const lease = await client.lease.leaseGrant({ TTL: Math.ceil(ttl / MS_PER_SECOND) });
    try {
      const written = await write(lease.ID);
      const answer = { revision: written, lease: lease.ID.toString(16), ttl: lease.TTL };
      return jsonAnswer(answer, { ETag: entityTag(written) });
    } catch (error) {
      // If this fails, too, the lease expires by itself.
      await client.lease.leaseRevoke({ ID: lease.ID }).catch(() => {});
      throw error;
    }
  },
});

const deleteKey = operation({
  method: "DELETE",
  path: "/kv/{name}",
  summary: "Delete a key, or all keys that begin with the name",
  query: z.strictObject({ prefix: optional(flag, "Delete all keys that begin with the name.") }),
  headers: CONDITIONS,
  answers: { 200: "The answer has the number of deleted keys.", 412: REFUSED },
  result: z.strictObject({ deleted: z.int(), revision: z.int() }),
  async run({ name: key, query, request, client }) {
    const isPrefix = query.prefix !== undefined;
    const range_end = isPrefix ? prefixRangeEnd(key) : undefined;
    if (key.length === 0) throw new Refusal(400, "name what is to be deleted");
    if (isPrefix && conditionsOf(request.headers, key).length > 0) {
      throw new Refusal(400, "If-Match and If-None-Match are for single keys");
    }
    const deletion = { request_delete_range: { key, range_end } };
    const { header, responses } = await changeIf(client, request.headers, key, deletion);
    const deleted = responses[0]!.response_delete_range!.deleted;
    return jsonAnswer({ deleted, revision: header!.revision });
  },
});

export const keyOperations: readonly Operation[] = [readKey, writeKey, deleteKey];

/** Makes a change if the key is in the state that the headers name. */
async function changeIf(
  client: EtcdClient,
  headers: Headers,
  key: Uint8Array,
  change: RequestOpInit,
): Promise<TxnResponse> {
  const compare = conditionsOf(headers, key);
  // Without a condition, nothing is read: the user may have no permission for that.
  const failure = compare.length === 0 ? [] : [{ request_range: { key, keys_only: true } }];
  const answer = await client.kv.txn({ compare, success: [change], failure });
  if (answer.succeeded) return answer;
  const present = answer.responses[0]!.response_range!.kvs[0];
  if (present === undefined) throw new Refusal(412, "there is no such key");
  const tag = entityTag(present.mod_revision);
  throw new Refusal(412, `the key has revision ${present.mod_revision}`, { ETag: tag });
}

function conditionsOf(headers: Headers, key: Uint8Array): CompareInit[] {
  const { EQUAL, NOT_EQUAL } = CompareCompareResult;
  const condition = (name: string, ifEqual: number, ifOther: number): CompareInit[] => {
    const tag = headers.get(name);
    if (tag === null) return [];
    // A key that does not exist has revision 0.
    const mod_revision = tag === "*" ? 0 : revisionOfTag(tag);
    if (mod_revision === null) throw new Refusal(400, `${name} must be a revision or *`);
    const result = tag === "*" ? ifOther : ifEqual;
    return [{ key, target: CompareCompareTarget.MOD, result, mod_revision }];
  };
  return [
    ...condition("If-Match", EQUAL, NOT_EQUAL),
    ...condition("If-None-Match", NOT_EQUAL, EQUAL),
  ];
}

/** Reads an entity tag. Quotes, which shells take away, may be missing. */
function revisionOfTag(tag: string): number | null {
  const digits = /^(?:W\/)?"?([0-9]{1,15})"?$/.exec(tag);
  return digits === null ? null : Number(digits[1]);
}
