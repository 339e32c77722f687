/**
 * Renders the subject of an audited call as fields of its JSON line, such as `,"key":"a/1"`.
 * Returns null for a call that is not logged: it changes nothing, or no key under the audited
 * prefix.
 */
import {
  ALARM_NAMES,
  type AlarmRequest,
  AlarmRequestAlarmAction,
  type Permission,
  type PrefixQuotaSetRequest,
  type PutRequest,
  ReceivedGuardedPut,
  type RequestOp,
  type TxnRequest,
} from "../../api/index.ts";
import { compareBytes, EMPTY_BYTES, isOpenEnd, utf8, utf8Text } from "../../base/bytes.ts";
import { quoteIfBinary } from "../../base/go-quote.ts";
import { isExpiringPut } from "../../state/machine/index.ts";

interface KeyRange {
  readonly key: Uint8Array;
  readonly range_end: Uint8Array;
}

/** Most keys of a transaction that a line names. */
export const KEYS_MAX = 16;
/** Maximum length of a string in a line. Otherwise, even anonymous requests could quickly rotate the whole log away. */
const TEXT_LENGTH_MAX = 1024;
const PERMISSION_NAMES: readonly string[] = ["read", "write", "readwrite"];
/** Text that needs no escaping in JSON. */
const PLAIN_TEXT = /^[ !#-[\]-~]*$/;

export class AuditSubjects {
  readonly #prefix: Uint8Array;

  constructor(prefix: string) {
    this.#prefix = utf8(prefix);
  }

  put(request: PutRequest): string | null {
    const { key, lease } = request;
    if (!beginsWith(key, 0, key.length, this.#prefix)) return null;
    // A put with an expiry only suggests an ID, so its lease is taken from the response.
    return `,"key":${keyText(key)}${isExpiringPut(request) ? "" : leaseText(lease)}`;
  }

  range({ key, range_end }: KeyRange): string | null {
    if (!this.#isTouched(key, range_end)) return null;
    const end = range_end.length === 0 ? "" : `,"range_end":${keyText(range_end)}`;
    return `,"key":${keyText(key)}${end}`;
  }

  permission(role: string, range: (KeyRange & Partial<Permission>) | undefined): string | null {
    const keys = range === undefined ? "" : this.range(range);
    if (keys === null) return null;
    const permission = PERMISSION_NAMES[range?.permType ?? -1];
    return fieldsText(permission === undefined ? { role } : { role, permission }) + keys;
  }

  /** Lists the keys that may be written, and both ends of ranges that may be deleted. */
  txn(request: TxnRequest): string | null {
    if (request instanceof ReceivedGuardedPut) return this.#update(request);
    const { success, failure } = request;
    if (!this.#isAnyTouched(success) && !this.#isAnyTouched(failure)) return null;
    const writes = new Writes();
    writes.add(success);
    writes.add(failure);
    const { keys, count, ranges, leases } = writes;
    const rangesText = ranges.length === 0 ? "" : `,"ranges":[${ranges.join()}]`;
    return `,"keys":[${keys.join()}],"operations":${count}${rangesText}${leasesText([...leases])}`;
  }

  /** Returns the fields of `txn` without decoding the request. */
  #update({ bytes, keyStart, keyEnd, lease }: ReceivedGuardedPut): string | null {
    if (!beginsWith(bytes, keyStart, keyEnd, this.#prefix)) return null;
    const leases = lease === 0n ? "" : leasesText([lease]);
    return `,"keys":[${keyText(bytes.subarray(keyStart, keyEnd))}],"operations":1${leases}`;
  }

  #isAnyTouched(operations: readonly RequestOp[]): boolean {
    for (let i = 0; i < operations.length; i++) {
      const { request_put, request_delete_range, request_txn } = operations[i]!;
      if (request_put !== undefined && this.#isTouched(request_put.key, EMPTY_BYTES)) return true;
      if (request_delete_range !== undefined) {
        const { key, range_end } = request_delete_range;
        if (this.#isTouched(key, range_end)) return true;
      }
      if (request_txn === undefined) continue;
      const { success, failure } = request_txn;
      if (this.#isAnyTouched(success) || this.#isAnyTouched(failure)) return true;
    }
    return false;
  }

  /** Returns whether the range may contain a key with the audited prefix. */
  #isTouched(key: Uint8Array, rangeEnd: Uint8Array): boolean {
    const prefix = this.#prefix;
    if (beginsWith(key, 0, key.length, prefix)) return true;
    if (rangeEnd.length === 0 || compareBytes(key, prefix) > 0) return false;
    return isOpenEnd(rangeEnd) || compareBytes(rangeEnd, prefix) > 0;
  }
}

/** Returns null for a request that only reads the alarms. */
export function alarmOf({ action, alarm, memberID }: AlarmRequest): string | null {
  if (action === AlarmRequestAlarmAction.GET) return null;
  const fields = {
    action: action === AlarmRequestAlarmAction.ACTIVATE ? "activate" : "deactivate",
    alarm: ALARM_NAMES.get(alarm) ?? String(alarm),
  };
  return fieldsText(fields) + memberOf({ ID: memberID });
}

export function memberOf({ ID }: { readonly ID: bigint }): string {
  return fieldsText({ member: ID.toString(16) });
}

export function targetOf({ targetID }: { readonly targetID: bigint }): string {
  return memberOf({ ID: targetID });
}

export function urlsOf({ peerURLs }: { readonly peerURLs: readonly string[] }): string {
  return fieldsText({ peer_urls: peerURLs.join() });
}

export function settingOf({
  name,
  value,
}: {
  readonly name: string;
  readonly value: string;
}): string {
  return fieldsText({ setting: name, value });
}

export function quotaOf({ prefix, limit_bytes, puts_per_second }: PrefixQuotaSetRequest): string {
  const limits = `,"limit_bytes":${limit_bytes},"puts_per_second":${puts_per_second}`;
  return fieldsText({ prefix: quoteIfBinary(prefix) }) + limits;
}

export function roleOf({ role }: { readonly role: string }): string {
  return fieldsText({ role });
}

export function userOf({ name }: { readonly name: string }): string {
  return fieldsText({ user_name: name });
}

export function leaseText(id: bigint): string {
  return id === 0n ? "" : `,"lease":${leaseIdText(id)}`;
}

function leasesText(ids: readonly bigint[]): string {
  return ids.length === 0 ? "" : `,"leases":[${ids.map(leaseIdText).join()}]`;
}

function leaseIdText(id: bigint): string {
  return `"${BigInt.asUintN(64, id).toString(16)}"`;
}

export function fieldsText(fields: Readonly<Record<string, string>>): string {
  return Object.entries(fields)
    .map(([name, text]) => `,"${name}":${quoted(text)}`)
    .join("");
}

/** Returns the text as a JSON string. If that is too long, its end is replaced by an ellipsis. */
export function quoted(text: string): string {
  if (text.length <= TEXT_LENGTH_MAX && PLAIN_TEXT.test(text)) return `"${text}"`;
  for (let length = TEXT_LENGTH_MAX; ; length >>= 1) {
    const json = JSON.stringify(
      text.length > length ? `${text.slice(0, length).toWellFormed()}…` : text,
    );
    // Escapes make a text up to six times as long.
    if (json.length <= TEXT_LENGTH_MAX + '"…"'.length) return json;
  }
}

/** Returns whether the key in bytes[start, end) begins with the prefix. */
function beginsWith(bytes: Uint8Array, start: number, end: number, prefix: Uint8Array): boolean {
  if (end - start < prefix.length) return false;
  for (let i = 0; i < prefix.length; i++) if (bytes[start + i] !== prefix[i]) return false;
  return true;
}

/** Keys and ranges that a transaction may write, in the order of its operations. */
class Writes {
  readonly keys: string[] = [];
  /** Both ends of each range. */
  readonly ranges: string[] = [];
  /** Existing leases to which keys may be attached. */
  readonly leases = new Set<bigint>();
  count = 0;

  add(operations: readonly RequestOp[]): void {
    for (const { request_put, request_delete_range, request_txn } of operations) {
      if (request_txn !== undefined) {
        this.add(request_txn.success);
        this.add(request_txn.failure);
      }
      const write = request_put ?? request_delete_range;
      if (write === undefined) continue;
      this.count++;
      if (this.keys.length < KEYS_MAX) this.keys.push(keyText(write.key));
      if (request_put?.lease && !isExpiringPut(request_put) && this.leases.size < KEYS_MAX) {
        this.leases.add(request_put.lease);
      }
      const end = request_delete_range?.range_end ?? EMPTY_BYTES;
      if (end.length > 0 && this.ranges.length < KEYS_MAX) {
        this.ranges.push(`[${keyText(write.key)},${keyText(end)}]`);
      }
    }
  }
}

export function keyText(key: Uint8Array): string {
  return quoted(utf8Text(key));
}
