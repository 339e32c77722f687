/**
 * Renders what a write has done as fields of its audit line. The `revision` of a line cannot show that, because a
 * request that changes nothing gets the current revision, and a repeat gets that of the first attempt.
 */
import {
  AppliedWriteError,
  type DeleteRangeResponseInit,
  type EtcdError,
  isRepeatedResponse,
  type LeaseGrantRequest,
  type LeaseGrantResponseInit,
  type MethodName,
  type PutRequest,
  type PutResponseInit,
  ReceivedWrite,
  type RequestOp,
  type TxnRequest,
  type TxnResponseInit,
} from "../../api/index.ts";
import { KEYS_MAX, keyText, leaseText } from "../methods/audit-subjects.ts";
import { isOutcomeUnknown } from "./audit-writer.ts";

/**
 * Returns the fields for the outline of a response. Refreshes leave no trace in the history, so those that do not fit
 * into the line are added to `overflow`, as the fields of further lines.
 */
export type Effect = (response: never, overflow?: string[]) => string;

export const UNCHANGED = `,"changed":false`;

/** Functions that read what the effect needs from a request, whose bytes are only valid until its handler returns. */
export const EFFECTS: { readonly [Name in MethodName]?: (request: never) => Effect } = {
  Put: (request: PutRequest) => {
    const ttl = request instanceof ReceivedWrite ? undefined : ttlOf(request);
    if (ttl === undefined) return putFields;
    return (response: PutResponseInit) =>
      `${leaseText(response.lease ?? 0n)}${putFields(response)},"ttls":[${ttlEntry(ttl, response)}]`;
  },
  DeleteRange: () => deletionFields,
  Txn: (request: TxnRequest) => {
    const ttls = request instanceof ReceivedWrite ? undefined : ttlsOf(request);
    if (ttls === undefined) return txnFields;
    return (response: TxnResponseInit, overflow) =>
      txnFields(response) + ttlFields(ttls, response, overflow!);
  },
  LeaseGrant: ({ ID: requestedId }: LeaseGrantRequest) => {
    return ({ ID = 0n, TTL = 0 }: LeaseGrantResponseInit) =>
      `${requestedId === 0n ? leaseText(ID) : ""},"changed":true,"ttl_ms":${TTL * 1000}`;
  },
  LeaseRevoke: () => revocationFields,
};

/** Returns the fields of a call that has ended with the outline of a response, or with an error. */
export function effectFields(
  effect: Effect,
  response: object,
  error: EtcdError | null,
  overflow?: string[],
): string {
  const outline = error instanceof AppliedWriteError ? error.outline : response;
  if (error !== null && !(error instanceof AppliedWriteError)) {
    return isOutcomeUnknown(error) ? "" : UNCHANGED;
  }
  if (!isRepeatedResponse(outline)) return effect(outline as never, overflow);
  const { succeeded } = outline as TxnResponseInit;
  return `${UNCHANGED},"repeated":true${succeeded === undefined ? "" : `,"succeeded":${succeeded}`}`;
}

/** Returns the fields of a request that has created this revision. */
export function newRevisionFields(revision: number | undefined): string {
  return `,"changed":true,"new_revision":${revision ?? 0}`;
}

function putFields({ header, is_unchanged }: PutResponseInit): string {
  return is_unchanged ? `,"changed":true` : newRevisionFields(header?.revision);
}

function deletionFields({ header, deleted = 0 }: DeleteRangeResponseInit): string {
  return `${deleted > 0 ? newRevisionFields(header?.revision) : UNCHANGED},"deleted":${deleted}`;
}

function revocationFields(response: DeleteRangeResponseInit): string {
  return response.deleted ? deletionFields(response) : `,"changed":true,"deleted":0`;
}

interface Counts {
  puts: number;
  deleted: number;
  refreshes: number;
}

function txnFields(response: TxnResponseInit): string {
  const counts: Counts = { puts: 0, deleted: 0, refreshes: 0 };
  addCounts(counts, response);
  const { puts, deleted, refreshes } = counts;
  const change =
    puts + deleted > 0
      ? newRevisionFields(response.header?.revision)
      : `,"changed":${refreshes > 0}`;
  return `${change},"succeeded":${response.succeeded === true},"puts":${puts},"deleted":${deleted}`;
}

function addCounts(counts: Counts, { responses = [] }: TxnResponseInit): void {
  for (let i = 0; i < responses.length; i++) {
    const { response_put, response_delete_range, response_txn } = responses[i]!;
    if (response_put?.is_unchanged) counts.refreshes++;
    else if (response_put !== undefined) counts.puts++;
    else if (response_txn !== undefined) addCounts(counts, response_txn);
    else counts.deleted += response_delete_range?.deleted ?? 0;
  }
}

/** For each operation of a transaction, the result of `ttlOf` or `ttlsOf`. */
interface TxnTtls {
  readonly success: readonly (string | TxnTtls | undefined)[];
  readonly failure: readonly (string | TxnTtls | undefined)[];
}

/** Returns the key and the expiry of a put as fields, or undefined if it sets no expiry. */
function ttlOf({ key, ttl_ms, deadline }: PutRequest): string | undefined {
  if (deadline !== undefined) return `"key":${keyText(key)},"expires_ms":${deadline.expires_ms}`;
  return ttl_ms === undefined ? undefined : `"key":${keyText(key)},"ttl_ms":${ttl_ms}`;
}

/** Returns undefined if no put of the transaction sets an expiry. */
function ttlsOf(request: TxnRequest): TxnTtls | undefined {
  const success = request.success.map(ttlsOfOperation);
  const failure = request.failure.map(ttlsOfOperation);
  return success.some(Boolean) || failure.some(Boolean) ? { success, failure } : undefined;
}

function ttlsOfOperation({ request_put, request_txn }: RequestOp): string | TxnTtls | undefined {
  return request_put === undefined ? request_txn && ttlsOf(request_txn) : ttlOf(request_put);
}

function ttlEntry(ttl: string, { lease = 0n }: PutResponseInit): string {
  return `{${ttl}${leaseText(lease)}}`;
}

function ttlFields(ttls: TxnTtls, response: TxnResponseInit, overflow: string[]): string {
  const refreshes: string[] = [];
  const puts: string[] = [];
  const add = (branches: TxnTtls, { succeeded, responses = [] }: TxnResponseInit): void => {
    (succeeded ? branches.success : branches.failure).forEach((ttl, i) => {
      const { response_put: put, response_txn: nested } = responses[i] ?? {};
      if (typeof ttl === "object" && nested !== undefined) add(ttl, nested);
      if (typeof ttl !== "string" || put === undefined) return;
      if (put.is_unchanged) refreshes.push(ttlEntry(ttl, put));
      else if (puts.length < KEYS_MAX) puts.push(ttlEntry(ttl, put));
    });
  };
  add(ttls, response);
  for (let at = KEYS_MAX; at < refreshes.length; at += KEYS_MAX) {
    overflow.push(`,"continued":true,"ttls":[${refreshes.slice(at, at + KEYS_MAX).join()}]`);
  }
  const listed = [...refreshes.slice(0, KEYS_MAX), ...puts].slice(0, KEYS_MAX);
  return listed.length === 0 ? "" : `,"ttls":[${listed.join()}]`;
}
