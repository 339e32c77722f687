/** Reads from requests and responses what `top` shows about a call. */
import {
  EncodedMessage,
  type MethodName,
  type PutRequest,
  type RangeRequest,
  type TxnRequest,
  type TxnResponseInit,
} from "../../api/index.ts";
import { copyPart, equalBytes, prefixRangeEnd, utf8Text } from "../../base/bytes.ts";
import { groupLength } from "../../base/key-prefix.ts";

/** Subject of a call, read before the call is served, because its bytes are gone afterwards. */
export interface Subject {
  readonly prefix: string;
  readonly list: string;
  readonly bytes: number;
  readonly hasKeys: boolean;
}

type SubjectReader = (request: never) => Subject;

const NAME_BYTES_MAX = 128;

const ofKey = ({ key }: { key: Uint8Array }): Subject => keySubject(key, key.length);
const KEY_SUBJECTS: { readonly [Name in MethodName]?: SubjectReader } = {
  Range: rangeSubject,
  RangeStream: rangeSubject,
  Put: ({ key, value }: PutRequest) => keySubject(key, key.length + value.length),
  DeleteRange: ofKey,
  KeyHistory: ofKey,
  Txn: txnSubject,
};

/** A method without keys has its name in the place of a prefix, so that every method counts. */
export function subjectReader(name: MethodName): SubjectReader {
  const subject = { prefix: `(${name})`, list: "", bytes: 0, hasKeys: false };
  return KEY_SUBJECTS[name] ?? ((): Subject => subject);
}

export function keySubject(key: Uint8Array, bytes: number): Subject {
  return { prefix: utf8Text(copyPart(key, 0, groupLength(key))), list: "", bytes, hasKeys: true };
}

function rangeSubject(request: RangeRequest): Subject {
  const { key, range_end } = request;
  const subject = keySubject(key, key.length + range_end.length);
  if (range_end.length === 0 || isStepThroughTree(request)) return subject;
  return {
    ...subject,
    list: rangeText(request.limit > 0 ? firstPageKey(request) : key, range_end),
  };
}

/** Returns the prefix that a page of a list belongs to, so that all its pages count as one list. */
function firstPageKey({ key, range_end }: RangeRequest): Uint8Array {
  const prefix = key.subarray(0, range_end.length);
  return equalBytes(prefixRangeEnd(prefix), range_end) ? prefix : key;
}

/**
 * Recognizes the reads with which the console and `get --tree` skip from one prefix to the next. Each has
 * another range, so they would crowd out the lists of applications. They still count for their client and prefix.
 */
function isStepThroughTree({ keys_only, serializable, revision, limit }: RangeRequest): boolean {
  return keys_only && serializable && revision > 0 && limit > 0;
}

/** Formats a range for people, such as "a/*" for a prefix. */
export function rangeText(key: Uint8Array, rangeEnd: Uint8Array): string {
  const text = (bytes: Uint8Array) => utf8Text(bytes.subarray(0, NAME_BYTES_MAX));
  if (rangeEnd.length === 0) return text(key);
  if (key.length <= 1 && (key[0] ?? 0) === 0 && rangeEnd.length === 1 && rangeEnd[0] === 0)
    return "*";
  if (equalBytes(prefixRangeEnd(key), rangeEnd)) return `${text(key)}*`;
  return `${text(key)} to ${rangeEnd.length === 1 && rangeEnd[0] === 0 ? "the end" : text(rangeEnd)}`;
}

/** Returns the subject of a transaction, which counts for the prefix of its first key. */
function txnSubject(request: TxnRequest): Subject {
  const { compare, success, failure } = request;
  const { request_put, request_range, request_delete_range } = success[0] ?? failure[0] ?? {};
  const first = request_put ?? request_range ?? request_delete_range ?? compare[0];
  let bytes = 0;
  for (const { request_put: put } of success) bytes += put?.value.length ?? 0;
  const subject = keySubject(first?.key ?? new Uint8Array(0), bytes);
  const listing = success.find(({ request_range: range }) => range?.range_end.length);
  return listing ? { ...subject, list: rangeSubject(listing.request_range!).list } : subject;
}

interface ListedAnswer {
  readonly kvs?: readonly unknown[];
  readonly deleted?: number;
  readonly blob?: Uint8Array;
}

export function responseKeys(response: unknown): number {
  if (response instanceof EncodedMessage) return response.keyCount + txnKeys(response.outline);
  if ("responses" in (response as object)) return txnKeys(response as TxnResponseInit);
  const { kvs, deleted } = response as ListedAnswer;
  return kvs?.length ?? deleted ?? 1;
}

/** Returns the number of keys that the operations of a transaction read, wrote or deleted. */
function txnKeys({ responses = [] }: TxnResponseInit): number {
  let keys = 0;
  for (const { response_put, response_range, response_delete_range, response_txn } of responses) {
    if (response_put) keys++;
    else if (response_txn) keys += txnKeys(response_txn);
    else keys += response_range?.kvs?.length ?? response_delete_range?.deleted ?? 0;
  }
  return keys;
}

export function responseBytes(response: unknown): number {
  if (response instanceof EncodedMessage) return response.byteCount;
  let bytes = (response as ListedAnswer).blob?.length ?? 0;
  for (const record of (response as ListedAnswer).kvs ?? []) {
    if (record instanceof Uint8Array) bytes += record.length;
  }
  for (const { response_range, response_txn } of (response as TxnResponseInit).responses ?? []) {
    bytes += responseBytes(response_range ?? response_txn ?? {});
  }
  return bytes;
}
