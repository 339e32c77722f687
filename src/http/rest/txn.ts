/** Transactions in readable JSON: if all of this holds, do that, else something else. */
import * as z from "zod/mini";
import { entry } from "../../api/answers/index.ts";
import {
  CompareCompareResult,
  CompareCompareTarget,
  type CompareInit,
  errTooManyOps,
  errUnreadResponses,
  failedResponseError,
  PieceReader,
  type RequestOpInit,
  type TxnRequestInit,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { prefixRangeEnd } from "../../base/bytes.ts";
import { putRequestOf } from "../../transfer/etcd/index.ts";
import { expiryOfJson } from "../../transfer/index.ts";
import { textResponse } from "../fetch/streamed-response.ts";
import { JSON_TYPE, Refusal } from "./answers.ts";
import { type ExpiryParser, expiryParser, KEEP_TTL_TEXT, TTL_TEXT } from "./expiry.ts";
import { entryTexts } from "./json-texts.ts";
import { HEADER_TAG, RANGE_TAGS, readKeyValue, readRevision } from "./member-calls.ts";
import {
  bytes,
  duration,
  IDEMPOTENCY_HEADER,
  leaseId,
  type Operation,
  operation,
  optional,
} from "./operation.ts";
import { checked, jsonOf } from "./request-parts.ts";

/** Maximum number of items in a condition or step, with those of the objects in it. */
const STEP_ITEMS_MAX = 32;
/** Budget units for validating a condition or step. */
const STEP_UNITS = 10;

/** Tags of TxnResponse, ResponseOp and DeleteRangeResponse. */
const SUCCEEDED_TAG = 0x10;
const RESPONSES_TAG = 0x1a;
const RANGE_RESPONSE_TAG = 0x0a;
const DELETE_RESPONSE_TAG = 0x1a;
const DELETED_TAG = 0x10;

const number = z.int().check(z.minimum(0, "must not be negative"));

const RESULTS = {
  "=": CompareCompareResult.EQUAL,
  "!=": CompareCompareResult.NOT_EQUAL,
  "<": CompareCompareResult.LESS,
  ">": CompareCompareResult.GREATER,
} as const;
const COMPARED = ["revision", "created", "version", "value", "lease", "exists"] as const;

const condition = z
  .strictObject({
    key: bytes,
    is: z._default(z.enum(["=", "!=", "<", ">"], "must be =, !=, < or >"), "="),
    revision: optional(number, "Revision of the last change."),
    created: optional(number, "Revision in which the key was created."),
    version: optional(number, "Number of writes since the key was created."),
    value: z.optional(bytes),
    lease: z.optional(leaseId),
    exists: z.optional(z.boolean()),
  })
  .check(
    z.refine(
      (given) => COMPARED.filter((name) => given[name] !== undefined).length === 1,
      `requires one of ${COMPARED.join(", ")}`,
    ),
    z.refine(
      ({ exists, is }) => exists === undefined || is === "=" || is === "!=",
      "exists can only be compared with = or !=",
    ),
  );

const prefix = z._default(z.boolean(), false).check(z.describe("Treat the key as a prefix."));
const step = z.union(
  [
    z.strictObject({
      put: bytes,
      value: bytes,
      lease: z.optional(leaseId),
      ttl: optional(duration, TTL_TEXT),
      "keep-ttl": optional(z.boolean(), KEEP_TTL_TEXT),
      expiry: optional(
        z.strictObject({ expiresAt: z.iso.datetime({ offset: true }), ttlMs: number }),
        "Give the key the expiry of an earlier version again. It requires that version's `lease`.",
      ),
    }),
    z.strictObject({ get: bytes, prefix, limit: z.optional(number) }),
    z.strictObject({ delete: bytes, prefix }),
  ],
  "must be {put, value}, {get} or {delete}, each with a key; keys and values are strings or {base64}",
);

function bodyOf<Condition extends z.ZodMiniType, Step extends z.ZodMiniType>(
  eachCondition: Condition,
  eachStep: Step,
) {
  const steps = z._default(z.array(eachStep), []);
  return z.strictObject({
    if: z
      ._default(z.array(eachCondition), [])
      .check(z.describe("Conditions that must all be true for `then` to run.")),
    // biome-ignore lint/suspicious/noThenProperty: it is an array, which no promise calls.
    then: steps,
    else: steps,
  });
}

/** Validated before the whole step, because the error of a union does not name the field. */
const ttlOfStep = z.object({ ttl: duration });

/** Form of the body without that of its items, which are validated one at a time. */
const outline = bodyOf(z.unknown(), z.unknown());

export const txnOperation: Operation = operation({
  method: "POST",
  path: "/txn",
  summary: "Run a transaction: change several keys atomically if conditions are met",
  query: z.strictObject({}),
  headers: IDEMPOTENCY_HEADER,
  body: bodyOf(condition, step),
  answers: {
    200: "`succeeded` is true if `then` ran and false if `else` ran. `results` has one item per operation.",
  },
  result: z.strictObject({
    succeeded: z.boolean(),
    revision: z.int(),
    results: z.array(
      z.strictObject({
        entries: z.optional(z.array(entry)),
        count: z.optional(z.int()),
        deleted: z.optional(z.int()),
      }),
    ),
  }),
  async run(call) {
    const { body, encoded, policy, memory, run } = call;
    const request = await run(
      readRequest(body, policy.txnOperationsMax(), await expiryParser(call)),
    );
    const { pieces, outline } = await encoded.response("Txn", request);
    const reader = new PieceReader(pieces);
    if (!memory.hold(reader.byteCount)) throw failedResponseError(outline!, errUnreadResponses);
    const texts = memory.releasing(reader, responseTexts(reader));
    const response = await textResponse(texts, { "Content-Type": JSON_TYPE }, run);
    if (!memory.fits(response)) throw failedResponseError(outline!, errUnreadResponses);
    return response;
  },
});

/** Counts the items while it parses the body, and then validates up to the first error. */
function* readRequest(
  body: Uint8Array,
  operationsMax: number,
  expiryOf: ExpiryParser,
): Steps<TxnRequestInit> {
  let stepItems = 0;
  const json = yield* jsonOf(body, (itemsBefore, depth) => {
    if (depth === 2 && itemsBefore >= operationsMax) throw errTooManyOps;
    stepItems = depth <= 2 ? 0 : stepItems + 1;
    if (stepItems > STEP_ITEMS_MAX || (depth === 1 && itemsBefore >= STEP_ITEMS_MAX)) {
      throw new Refusal(400, "the body has too many fields for a transaction");
    }
  });
  const given = checked(outline, json);
  const request = {
    compare: yield* eachChecked(condition, given.if, "if", compareOf),
    success: yield* eachChecked(step, given.then, "then", (each) => requestOf(each, expiryOf)),
    failure: yield* eachChecked(step, given.else, "else", (each) => requestOf(each, expiryOf)),
  };
  // A write must stay the request that earlier releases make of it, so that its idempotency key matches on all members.
  const operations = [...request.success, ...request.failure];
  if (operations.every(({ request_range }) => request_range !== undefined)) {
    for (const { request_range } of operations) request_range!.with_expiry = true;
  }
  return request;
}

function* eachChecked<Type extends z.ZodMiniType, Item>(
  type: Type,
  given: readonly unknown[],
  name: string,
  convert: (item: z.output<Type>) => Item,
): Steps<Item[]> {
  const items: Item[] = [];
  for (const each of given) {
    if ("ttl" in Object(each)) checked(ttlOfStep, each, [name, items.length]);
    items.push(convert(checked(type, each, [name, items.length])));
    budget.spend(STEP_UNITS);
    if (budget.isSpent()) yield;
  }
  return items;
}

function compareOf(given: z.output<typeof condition>): CompareInit {
  const { MOD, CREATE, VERSION, VALUE, LEASE } = CompareCompareTarget;
  const { key, revision, created, version, value, lease, exists } = given;
  const compare = { key, result: RESULTS[given.is] };
  if (revision !== undefined) return { ...compare, target: MOD, mod_revision: revision };
  if (created !== undefined) return { ...compare, target: CREATE, create_revision: created };
  if (version !== undefined) return { ...compare, target: VERSION, version };
  if (value !== undefined) return { ...compare, target: VALUE, value };
  if (lease !== undefined) return { ...compare, target: LEASE, lease };
  const isThere = exists === (given.is === "=");
  const result = isThere ? CompareCompareResult.GREATER : CompareCompareResult.EQUAL;
  return { key, result, target: VERSION, version: 0 };
}

function requestOf(given: z.output<typeof step>, expiryOf: ExpiryParser): RequestOpInit {
  if ("put" in given && given.expiry !== undefined) {
    const { put: key, value, lease, expiry } = given;
    if (!lease || given.ttl !== undefined || given["keep-ttl"]) {
      throw new Refusal(400, "expiry requires lease, and cannot be combined with ttl or keep-ttl");
    }
    return {
      request_put: putRequestOf({
        key,
        value,
        lease: lease.toString(16),
        expiry: expiryOfJson(expiry),
      }),
    };
  }
  if ("put" in given) {
    return { request_put: { key: given.put, value: given.value, ...expiryOf(given) } };
  }
  const key = "get" in given ? given.get : given.delete;
  const range_end = given.prefix ? prefixRangeEnd(key) : undefined;
  if ("get" in given) return { request_range: { key, range_end, limit: given.limit } };
  return { request_delete_range: { key, range_end } };
}

/** Renders a TxnResponse, whose header and outcome are encoded before its results. */
function* responseTexts(reader: PieceReader): Generator<string, void> {
  let revision = 0;
  let succeeded = false;
  let isFirst = true;
  const start = (): string => `{"succeeded":${succeeded},"revision":${revision},"results":[`;
  while (reader.leftBytes > 0) {
    const tag = reader.varint();
    if (tag === HEADER_TAG) revision = readRevision(reader);
    else if (tag === SUCCEEDED_TAG) succeeded = reader.varint() !== 0;
    else if (tag === RESPONSES_TAG) {
      yield isFirst ? start() : ",";
      isFirst = false;
      yield* resultTexts(reader);
    } else reader.skip(tag);
  }
  yield `${isFirst ? start() : ""}]}\n`;
}

/** Renders a ResponseOp, which has exactly one field. */
function* resultTexts(reader: PieceReader): Generator<string, void> {
  const end = reader.lengthEnd();
  const kind = reader.varint();
  reader.lengthEnd();
  const isRange = kind === RANGE_RESPONSE_TAG;
  const countTag = isRange ? RANGE_TAGS.count : DELETED_TAG;
  let count = 0;
  let before = "";
  if (isRange) yield '{"entries":[';
  while (reader.position < end) {
    const tag = reader.varint();
    if (tag === countTag) count = reader.varint();
    else if (isRange && tag === RANGE_TAGS.kvs) {
      yield before;
      before = ",";
      yield* entryTexts(readKeyValue(reader));
    } else reader.skip(tag);
  }
  if (isRange) yield `],"count":${count}}`;
  else yield kind === DELETE_RESPONSE_TAG ? `{"deleted":${count}}` : "{}";
}
