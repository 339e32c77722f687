import { expect, test } from "bun:test";
import {
  AppliedWriteError,
  errCorrupt,
  errNoSpace,
  errTimeout,
  errUserEmpty,
  isRepeatedResponse,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { runPaced, stepsOf } from "../../io/testing/with-budget.ts";
import { PendingResponse } from "./pending-response.ts";
import { CommandLog } from "./testing/command-log.ts";
import { keys, many, nested, put, range, remove } from "./testing/operations.ts";

const ONCE = { once: "key" };
const HASHES = utf8("key".padEnd(40));
const ALL = range("a", "z");

function start() {
  const log = new CommandLog();
  log.txn([put("b"), put("d")]);
  log.run("compaction", { revision: 2 });
  return log;
}

test.each([
  [[put("a", { ignore_value: true })], [1]],
  [[put("a", { lease: 1n })], [2]],
  [[range("a", "", { revision: 1 })], [3]],
  [[range("a", "", { revision: 9 })], [4]],
  [
    [put("a"), range("a", "z", { revision: 2 }), nested([remove("b", "z")])],
    [0, 2, 1, 1, 2],
  ],
  [[put("a", { ttl_ms: 1, lease: (7n << 32n) + 8n })], [0, 2, 1, 7, 8, 0]],
])("the stored outcome keeps its format (%#)", (success, outcome) => {
  const log = start();
  const reply = log.txn(success, { ...ONCE, startMs: 1 });
  expect(log.txn(success, { ...ONCE, startMs: 1 })).toEqual(reply);
  expect(log.idempotency.find(HASHES).outcome).toEqual(outcome);
});

test.each([
  [[put("c"), ALL, remove("c", "\0")], false],
  [[put("c"), put("a"), ALL, remove("d", "\0"), remove("b", "\0"), ALL], false],
  [[remove("b", "\0"), put("c"), put("e"), ALL, remove("d", "\0")], false],
  [[remove("b", "\0"), ALL, put("b")], false],
  [[put("c"), ALL, remove("d", "\0")], true],
  [[ALL, put("c"), remove("c", "\0"), ALL], true],
  [[put("e"), ALL, remove("b", "c"), remove("d")], true],
  [[remove("e", "\0"), put("f"), ALL, put("g")], true],
])(
  "a repeat cannot read a version that its own transaction may have replaced (%#)",
  (success, isReadable) => {
    const log = start();
    const reply = log.txn(success, ONCE);
    expect(log.txn(success, ONCE)).toEqual(isReadable ? reply : expect.any(AppliedWriteError));
  },
);

test.each([
  [[put("a"), ALL], true],
  [[put("a"), ALL, put("c"), ALL], false],
])(
  "after a compaction at its revision, a repeat can read only the final state (%#)",
  (success, isReadable) => {
    const log = start();
    const reply = log.txn(success, ONCE);
    log.run("compaction", { revision: 3 });
    expect(log.txn(success, ONCE)).toEqual(isReadable ? reply : expect.any(AppliedWriteError));
  },
);

test("a full store records nothing but answers repeats, and a corrupt one answers none", () => {
  const log = start();
  const reply = log.txn([put("a")], ONCE);
  const bytes = log.idempotency.sizeBytes();
  log.alarm("NOSPACE");
  expect([log.txn([put("a")], { once: "other" }), log.txn([put("a")], ONCE)]).toEqual([
    errNoSpace,
    reply,
  ]);
  expect([log.reply instanceof PendingResponse, log.idempotency.sizeBytes()]).toEqual([
    false,
    bytes,
  ]);
  log.alarm("CORRUPT");
  expect(log.txn([put("a")], ONCE)).toBe(errCorrupt);
});

test("the repeat of a large transaction is encoded in steps", () => {
  const log = start();
  for (let i = 0; i < 2; i++) log.run("txn", { failure: many(1100, () => nested([])) }, ONCE);
  expect(log.reply.hasManyOperations).toBe(true);
});

test("only a successful attempt is recorded, and its repeat may have gained a TTL", () => {
  const log = start();
  const attempt = (version, ttl_ms) =>
    log.run(
      "txn",
      { compare: [{ ...keys("b"), version }], success: [put("b", { ttl_ms })] },
      { ...ONCE, isAttempt: true },
    );
  expect([attempt(7).succeeded, log.idempotency.isEmpty()]).toEqual([false, true]);
  expect(attempt(1)).toEqual(attempt(2, 500));
});

test("a repeat needs a user, who must still be allowed to read what it returns", () => {
  const log = start().withUsers();
  const repeat = (options) => log.txn([put("w"), range("b"), range("r")], { ...ONCE, ...options });
  expect(repeat({ user: "alice" })).toEqual(repeat({ user: "alice" }));
  expect(repeat({ authRevision: 0 })).toBe(errUserEmpty);
  log.auth.revokePermission("alice", keys("r", "r~"));
  expect(repeat({ user: "alice" })).toMatchObject({
    revision: 3,
    message: expect.stringContaining("permission denied"),
  });
});

test("a command whose proposer was more than 30 ticks behind is not applied", () => {
  const log = start();
  log.txn([], { once: "first" });
  for (let second = 0; second <= 40; second++) log.idempotency.noteSecond(second, 1);
  expect(log.txn([], { ...ONCE, ticks: 9 })).toBe(errTimeout);
  expect(log.txn([], { ...ONCE, ticks: 10 }).succeeded).toBe(true);
});

test.each([
  ["deleteRange", { ...keys("a", "z"), prev_kv: true }],
  ["txn", { compare: [keys("b")], failure: [remove("b"), remove("c"), remove("d")] }],
])("the repeat of a %s has the same response, and is marked", (name, request) => {
  const log = start();
  const replies = [1, 2].map(() => log.run(name, request, ONCE));
  expect([replies[1], ...replies.map(isRepeatedResponse)]).toEqual([replies[0], false, true]);
});

test("the permissions of a repeat are checked in steps", () => {
  const log = start().withUsers();
  const command = ["txn", { success: many(40, () => range("r")) }, { ...ONCE, user: "alice" }];
  log.run(...command);
  const entry = log.entryOf(...command);
  expect(
    runPaced(
      stepsOf(() => log.machine.apply(entry, () => {})),
      5,
      10,
    ).units,
  ).toBeWithin(49, 100);
});
