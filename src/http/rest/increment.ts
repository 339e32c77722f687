/** Adds to a counter. A member runs the increments of one key in turn, so they do not conflict with each other. */
import * as z from "zod/mini";
import { latin1Text } from "../../base/bytes.ts";
import { additionProblem, counterValue, counterWrite } from "../../client/index.ts";
import { jsonAnswer, Refusal } from "./answers.ts";
import {
  type Call,
  IDEMPOTENCY_HEADER,
  type MemberView,
  operation,
  optional,
} from "./operation.ts";

/** Time after which an increment that has not been written is rejected. */
const WAIT_MS_MAX = 7000;

/** For each member, the end of the last queued increment of each key. */
const queues = new WeakMap<MemberView, Map<string, Promise<unknown>>>();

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
  }),
  headers: IDEMPOTENCY_HEADER,
  makesAttempts: true,
  answers: {
    200: "The body contains the new value and revision. The key keeps its lease.",
    409: "The key's value is not an integer, or the result would be too large.",
    429: "The counter was not changed, because it had too many concurrent writers.",
  },
  result: z.strictObject({ value: z.int(), revision: z.int() }),
  async run(call) {
    if (call.name.length === 0) throw new Refusal(400, "a key is required");
    const queue = queues.get(call.member) ?? new Map<string, Promise<unknown>>();
    const name = latin1Text(call.name);
    const endMs = call.client.clock.monotonicMs() + WAIT_MS_MAX;
    const add = () => addTo(call, call.query.by ?? 1, endMs);
    const response = queue.get(name)?.then(add, add) ?? add();
    queues.set(call.member, queue.set(name, response));
    try {
      return await response;
    } finally {
      if (queue.get(name) === response) queue.delete(name);
    }
  },
});

async function addTo(call: Call, amount: number, endMs: number): Promise<Response> {
  const { name: key, client, encoded, signal } = call;
  while (client.clock.monotonicMs() < endMs) {
    const [current] = (await encoded.range({ key })).kvs;
    const before = counterValue(current);
    const problem = additionProblem(before, amount);
    if (problem !== null) throw new Refusal(409, problem);
    const { compare, success } = counterWrite(key, current, before + amount);
    // A repeat is answered by the first request's write, so the value is read back.
    const txn = { compare, success: [...success!, { request_range: { key } }] };
    const { succeeded, header, responses } = await client.kv.txn(txn, { signal });
    if (!succeeded) continue;
    const value = counterValue(responses[1]!.response_range!.kvs[0]);
    return jsonAnswer({ value, revision: header!.revision });
  }
  const message = "the counter was not changed, because too many requests are changing it";
  throw new Refusal(429, message, { "Retry-After": "1" });
}
