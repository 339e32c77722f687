/**
 * Adds to a counter. A member queues the increments of one key, and proposes all that are waiting together, each
 * conditional on the value that the one before it leaves. They then share one round of replication, but remain
 * separate transactions with their own users and idempotency keys.
 */
import * as z from "zod/mini";
import { CompareCompareTarget, type TxnRequestInit } from "../../api/index.ts";
import { latin1Text } from "../../base/bytes.ts";
import { additionProblem, counterStep, counterValue, counterWrite } from "../../client/index.ts";
import { pause } from "../../io/index.ts";
import { isRejection, jsonAnswer, Refusal } from "./answers.ts";
import {
  type Call,
  duration,
  IDEMPOTENCY_HEADER,
  type MemberView,
  operation,
  optional,
} from "./operation.ts";

/** Time after which an increment that has not been written is rejected. */
const WAIT_MS_MAX = 7000;
const BATCH_MAX = 256;
const YIELD_MS_MAX = 500;

interface Increment {
  readonly call: Call;
  readonly amount: number;
  readonly ttlMs: number | undefined;
  readonly endMs: number;
  readonly response: PromiseWithResolvers<Response>;
  hasConflicted: boolean;
}

/** For each member and key, the increments that have no response yet, in the order of their arrival. */
const queues = new WeakMap<MemberView, Map<string, Set<Increment>>>();

export const incrementOperation = operation({
  method: "POST",
  path: "/increment/{name}",
  summary: "Add to a counter",
  query: z.strictObject({
    by: optional(
      z.pipe(
        z.string().check(z.regex(/^-?[0-9]{1,15}$/, "must be an integer")),
        z.transform(Number),
      ),
      "Amount to add, which may be negative. The default is 1, and a missing key counts as 0.",
    ),
    ttl: optional(
      duration,
      "Time to live if this request creates the key. An existing key keeps its expiry.",
    ),
  }),
  headers: IDEMPOTENCY_HEADER,
  makesAttempts: true,
  answers: {
    200: "The body contains the new value and revision. The key keeps its lease.",
    409: "The key's value is not an integer, or the result would be too large.",
    429: "The counter was not changed, because the request waited for 7 seconds.",
  },
  result: z.strictObject({ value: z.int(), revision: z.int() }),
  async run(call) {
    if (call.name.length === 0) throw new Refusal(400, "a key is required");
    const increment: Increment = {
      call,
      amount: call.query.by ?? 1,
      ttlMs: call.query.ttl,
      endMs: call.client.clock.monotonicMs() + WAIT_MS_MAX,
      response: Promise.withResolvers(),
      hasConflicted: false,
    };
    const ofMember = queues.get(call.member) ?? new Map<string, Set<Increment>>();
    const name = latin1Text(call.name);
    const queue = ofMember.get(name) ?? new Set();
    const isIdle = !ofMember.has(name);
    queues.set(call.member, ofMember.set(name, queue.add(increment)));
    if (isIdle) void drain(queue, () => ofMember.delete(name));
    return increment.response.promise;
  },
});

async function drain(queue: Set<Increment>, onEmpty: () => void): Promise<void> {
  while (queue.size > 0) {
    const first = queue.values().next().value!;
    const { clock } = first.call.client;
    const startMs = clock.monotonicMs();
    try {
      if (startMs >= first.endMs) {
        const message =
          "the counter was not changed, because the request waited too long for its turn";
        throw new Refusal(429, message, { "Retry-After": "1" });
      }
      const isApplied = await sendBatch(queue, first);
      // Without a gap, the member that is closest to the log would win against the others every time.
      const gapMs = Math.min(Math.random() * 2 * (clock.monotonicMs() - startMs), YIELD_MS_MAX);
      if (isApplied && queue.size > 0) await pause(clock, gapMs);
    } catch (error) {
      queue.delete(first);
      first.response.resolve(replayOrReject(first.call, error));
    }
  }
  onEmpty();
}

/** Makes one attempt for the oldest increments, and returns whether any was applied. An error concerns only `first`. */
async function sendBatch(queue: Set<Increment>, first: Increment): Promise<boolean> {
  const { name: key, encoded } = first.call;
  // After a conflict, the member has applied an entry that is newer than the request, so its own data is recent enough.
  const [current] = (await encoded.range({ key, serializable: first.hasConflicted })).kvs;
  let value = counterValue(current);
  const attempts: Promise<boolean>[] = [];
  for (const each of queue) {
    const problem = additionProblem(value, each.amount);
    // Only the user who has read the value may learn something about it.
    if (problem !== null && each === first) throw new Refusal(409, problem);
    if (problem !== null || attempts.length === BATCH_MAX) break;
    const sum = value + each.amount;
    const write =
      each === first ? counterWrite(key, current, sum, each.ttlMs) : counterStep(key, value, sum);
    attempts.push(attempt(queue, each, write));
    value = sum;
  }
  return (await Promise.all(attempts)).includes(true);
}

/** Returns whether the increment was applied. After a conflict, it stays in the queue. */
async function attempt(
  queue: Set<Increment>,
  increment: Increment,
  write: TxnRequestInit,
): Promise<boolean> {
  try {
    const response = await send(increment.call, write);
    increment.hasConflicted = response === null;
    if (response === null) return false;
    increment.response.resolve(response);
    queue.delete(increment);
    return true;
  } catch (error) {
    increment.response.reject(error);
    queue.delete(increment);
    return false;
  }
}

/** A rejection says that nothing was added, so a request with an idempotency key first looks for an earlier result. */
async function replayOrReject(call: Call, error: unknown): Promise<Response> {
  if (call.idempotencyKey === undefined || !isRejection(error)) throw error;
  const { name: key } = call;
  // No key has this version, so only a recorded outcome can make the transaction succeed.
  const compare = [{ key, target: CompareCompareTarget.VERSION, version: -1 }];
  const response = await send(call, { compare, success: [{ request_put: { key } }] });
  if (response === null) throw error;
  return response;
}

/** Returns null if the condition of the write has failed. */
async function send(call: Call, { compare, success }: TxnRequestInit): Promise<Response | null> {
  const { name: key, client, signal } = call;
  // A repeat is answered by the first request's write, so the value is read back.
  const txn = { compare, success: [...success!, { request_range: { key } }] };
  const { succeeded, header, responses } = await client.kv.txn(txn, { signal });
  if (!succeeded) return null;
  const value = counterValue(responses[1]!.response_range!.kvs[0]);
  return jsonAnswer({ value, revision: header!.revision });
}
