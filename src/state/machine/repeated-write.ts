/** Answers a write whose idempotency key has a record. It changes nothing. */
import {
  AlarmType,
  EtcdError,
  errCompacted,
  errCorrupt,
  errIdempotencyKeyReused,
  failedResponseError,
  markRepeatedResponse,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import type { Store } from "../../mvcc/index.ts";
import type { AuthStore } from "../auth/index.ts";
import type { Alarms } from "../cluster/index.ts";
import type { Command } from "./command.ts";
import type { IdempotencyRecord } from "./idempotency-records.ts";
import { rangeNeed } from "./needs.ts";
import { rebuildReply } from "./recorded-outcome.ts";

interface Parts {
  readonly store: Store;
  readonly auth: AuthStore;
  readonly alarms: Alarms;
}

export function* repeatWrite(
  { store, auth, alarms }: Parts,
  command: Command,
  { isSameRequest, outcome }: IdempotencyRecord,
): Steps<object> {
  if (alarms.isActive(AlarmType.CORRUPT)) return errCorrupt;
  const unknownUser = auth.refuse(command, []);
  if (unknownUser !== null) return unknownUser;
  if (!isSameRequest) return errIdempotencyKeyReused;
  const reply = yield* rebuildReply(command, outcome);
  if (reply instanceof EtcdError) return reply;
  markRepeatedResponse(reply.outline);
  for (const { request } of auth.isEnabled() ? reply.reads : []) {
    const denied = auth.refuse(command, rangeNeed(request));
    if (denied !== null) return failedResponseError(reply.outline, denied);
    budget.spend(1);
    if (budget.isSpent()) yield;
  }
  if (reply.isCompacted(store)) return failedResponseError(reply.outline, errCompacted);
  return reply.reads.length > 0 || reply.hasManyOperations ? reply : reply.outline;
}
