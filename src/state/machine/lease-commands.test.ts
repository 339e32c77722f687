import { expect, test } from "bun:test";
import { errLeaseExist, errLeaseNotFound, errLeaseTTLTooLarge } from "../../api/index.ts";
import { budget } from "../../base/budget.ts";
import { runPaced } from "../../io/testing/with-budget.ts";
import { CommandLog } from "./testing/command-log.ts";
import { many, put } from "./testing/operations.ts";

const header = { revision: 1 };

test.each([
  ["leaseGrant", {}, 0],
  ["deadlineGrant", {}, 2500],
  ["deadlineGrant", { startMs: 700 }, 1700],
])("%s with %j grants at least a second, with the deadline %i", (name, options, deadlineMs) => {
  const log = new CommandLog();
  const grant = (ID, TTL) => log.run(name, { ID, TTL, start_ms: 500 }, options);
  expect([grant(1n, 0), log.lessor.deadlineOf(1n)]).toEqual([
    { header, ID: 1n, TTL: 1 },
    deadlineMs,
  ]);
  expect([grant(1n, 5), grant(2n, 9e9 + 1), grant(2n, 9e9).TTL]).toEqual([
    errLeaseExist,
    errLeaseTTLTooLarge,
    9e9,
  ]);
  expect(log.machine.counters.leasesGranted).toBe(2);
});

test("a revocation reports the deleted keys, and compares only an exact deadline", () => {
  const log = new CommandLog();
  log.run("deadlineGrant", { ID: 1n, TTL: 5, start_ms: 500 });
  log.txn([put("a", { lease: 1n }), put("b", { lease: 1n }), put("c", { lease: 2n, ttl_ms: 9 })], {
    startMs: 500,
  });
  const replies = [{ ID: 1n, deadline_ms: 7 }, { ID: 2n }, { ID: 2n }].map((request) =>
    log.run("leaseRevoke", request),
  );
  expect(replies).toEqual([
    { header: { revision: 3 }, deleted: 2 },
    { header: { revision: 4 }, deleted: 1 },
    errLeaseNotFound,
  ]);
  expect(log.machine.counters.leasesRevoked).toBe(2);
});

test.each([
  ["leaseCheckpoint", 90],
  ["deadlineUpdate", 90],
  ["clockStep", 100],
])("after a %s with an earlier time, a write of second 100 has the second %i", (name, second) => {
  const log = new CommandLog();
  expect(log.run("leaseCheckpoint", { second: 100 })).toEqual({ header });
  log.txn([put("a")]);
  log.run(name, { second: 90 });
  log.run(name, {});
  expect([log.times.secondOf(2), log.times.latestSecond()]).toEqual([second, 90]);
});

test("a checkpoint skips leases that are gone", () => {
  const log = new CommandLog();
  log.run("leaseGrant", { ID: 2n, TTL: 60 });
  log.run("leaseCheckpoint", { checkpoints: [1n, 2n].map((ID) => ({ ID, remaining_TTL: 9 })) });
  expect([...log.lessor.leases()]).toMatchObject([{ remainingTtlSeconds: 9 }]);
});

test.each([
  ["boundedExpiry", 1, [1, 1, 1, 1, 1]],
  ["boundedExpiry", 299, [2, 2, 1]],
  ["boundedExpiry", 300, [3, 2]],
  ["deadlineUpdate", 1, [5]],
])(
  "%s with a limit of %i bytes splits events of 100 bytes into %j, and never seems settled in between",
  (name, revision_bytes_max, sizes) => {
    const log = new CommandLog();
    log.txn(
      many(5, (i) => put(`k${i}`, { value: new Uint8Array(16), ttl_ms: 1 + 400 * i })),
      { startMs: 1 },
    );
    log.run("deadlineGrant", { ID: 1n, TTL: 1 }, { startMs: 1 });
    log.lessor.promote({ monotonicMs: () => 0 }, 0);
    budget.renew(0);
    for (const _ of log.steps(name, { now_ms: 5000, revision_bytes_max })) {
      expect(log.store.isSettled()).toBe(log.store.keyCount() === 5);
    }
    const deleted = many(
      log.store.revision() - 2,
      (i) => log.records(i + 2).length - log.records(i + 3).length,
    );
    expect([deleted, log.machine.counters.deadlinesPassed]).toEqual([sizes, 6]);
  },
);

test("an expiry pauses between leases and between their keys", () => {
  const log = new CommandLog();
  for (let ID = 1n; ID <= 30n; ID++) log.run("deadlineGrant", { ID, TTL: 1 }, { startMs: 1 });
  log.txn(many(50, (i) => put(`k${i}`, { lease: 1n })));
  runPaced(log.steps("boundedExpiry", { now_ms: 5000, revision_bytes_max: 1 }), 30, 30);
  expect([log.lessor.count(), log.store.keyCount()]).toEqual([0, 0]);
});

test("one entry ends 512 detached leases, and the unused ones that it names", () => {
  const log = new CommandLog();
  for (const ttl_ms of [5, undefined])
    log.txn(
      many(514, (i) => put(`k${i}`, { ttl_ms })),
      { startMs: 1 },
    );
  log.run("compaction", { revision: 3 });
  const request = { checkpoints: [{ ID: log.leaseIds().at(-1) }] };
  expect(log.run("deadlineWrite", request, { startMs: 99_000 })).toEqual({
    header: { revision: 3 },
  });
  expect([log.lessor.count(), log.machine.counters.leasesRevoked]).toEqual([1, 1]);
});
