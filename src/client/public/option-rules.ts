/** The options that each call accepts. The compiler keeps these tables in step with the types. */
import {
  abortSignal,
  boolean,
  limit,
  nonNegative,
  type Rules,
  reject,
  revisionOrNull,
} from "./arguments.ts";
import type { DeleteOptions, GetOptions, PutOptions } from "./kv-options.ts";
import type { ListOptions } from "./list.ts";
import type { LockOptions } from "./lock.ts";
import type { CallOptions } from "./scope.ts";
import { type Duration, millisecondsOf } from "./values.ts";
import type { WatchOptions } from "./watch.ts";

export function duration(value: unknown): unknown {
  millisecondsOf(value as Duration);
  return value;
}

function lease(value: unknown, name: string): string {
  const id = typeof value === "string" ? value : (value as { id?: unknown }).id;
  return typeof id === "string" ? id : reject(name, "a Lease or its hexadecimal id", value);
}

export const NO_RULES: Rules<object> = {};
export const CALL_RULES: Rules<CallOptions> = { signal: abortSignal, timeout: duration };
export const GET_RULES: Rules<GetOptions> = { ...CALL_RULES, at: nonNegative, mayBeOld: boolean };
export const DELETE_RULES: Rules<DeleteOptions> = { ...CALL_RULES, ifRevision: revisionOrNull };
export const PUT_RULES: Rules<PutOptions> = { ...DELETE_RULES, lease, returnOld: boolean };
export const PUT_OPERATION_RULES: Rules<Pick<PutOptions, "lease">> = { lease };
export const LOCK_RULES: Rules<LockOptions> = { ttl: duration, signal: abortSignal };

export const LIST_RULES: Rules<ListOptions> = {
  ...CALL_RULES,
  keysOnly: boolean,
  at: nonNegative,
  reverse: boolean,
  limit,
};

export const WATCH_RULES: Rules<WatchOptions> = {
  after: revisionOrNull,
  snapshot: boolean,
  withBefore: boolean,
  exact: boolean,
  signal: abortSignal,
};
