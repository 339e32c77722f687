// When leases with a deadline end. Members of all releases must agree on this, also after a restart.
import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { LeaseRule } from "./lease.ts";
import { Lessor } from "./lessor.ts";

const [A, B] = [utf8("a"), utf8("b")];
const GRANTS = {
  "an ordinary grant": (lessor) => lessor.grant(1n, 5),
  "a grant of 0.4.0": (lessor) => lessor.grant(1n, 5, 1000),
  "an exact grant": (lessor) => lessor.grantExactly(1n, 5, 1000),
  "a put of 0.5.0": (lessor) => lessor.setTtl(1n, 5000, 1000),
  "a put": (lessor) => lessor.setTtl(1n, 5000, 1000, true),
};

/** Lease 1 has the key A. Lease 2 has no key, and the deadline 9000. */
function start(origin) {
  const database = openTestDatabase();
  const lessor = new Lessor(database, { ttlSecondsMin: 2 });
  lessor.grantExactly(2n, 8, 1000);
  GRANTS[origin](lessor);
  lessor.attach(A, 1n, 2);
  lessor.endEntry();
  /** Ends the entry, checks that a restart would lose nothing, and returns the state of lease 1. */
  const outcome = () => {
    lessor.endEntry();
    const stateOf = (each) => [
      [...each.leases()],
      each.nextDeadlineMs,
      each.deadlineCount(),
      each.firstDetachedAt,
    ];
    expect(stateOf(new Lessor(database, { ttlSecondsMin: 2 }))).toEqual(stateOf(lessor));
    if (lessor.isDetached(1n)) return "detached";
    return lessor.has(1n) ? "stays" : "ends";
  };
  return { database, lessor, outcome };
}

test.each([
  ["an ordinary grant", "stays", "stays", "stays"],
  ["a grant of 0.4.0", "stays", "ends", "stays"],
  ["an exact grant", "ends", "ends", "ends"],
  ["a put of 0.5.0", "stays", "stays", "stays"],
  ["a put", "ends", "detached", "detached"],
])(
  "the lease of %s, when its last key is deleted: %s, overwritten: %s, overwritten while retained: %s",
  (origin, ...expected) => {
    const changes = [
      (lessor) => lessor.detach(A),
      (lessor) => lessor.attach(A, 2n, 3),
      (lessor) => {
        lessor.retain(1n);
        expect(lessor.ownLeaseOf(A)).toBe(0n);
        lessor.attach(A, 0n, 3);
        expect([lessor.has(1n), lessor.isDetached(1n)]).toEqual([true, false]);
      },
    ];
    for (const isShared of [false, true]) {
      const outcomes = changes.map((change) => {
        const { lessor, outcome } = start(origin);
        if (isShared) lessor.attach(B, 1n, 2);
        const hasDeadline = origin !== "an ordinary grant";
        expect(lessor.ownLeaseOf(A)).toBe(hasDeadline && !isShared ? 1n : 0n);
        expect(lessor.expiringLeaseOf(A)?.deadlineMs).toBe(hasDeadline ? 6000 : undefined);
        change(lessor);
        return outcome();
      });
      expect(outcomes).toEqual(isShared ? ["stays", "stays", "stays"] : expected);
    }
  },
);

test.each([
  ["a grant of 0.4.0", "recorded"],
  ["a put of 0.5.0", "recorded"],
  ["an exact grant", "ofPut"],
  ["a put", "ofPut"],
])("further puts give the lease of %s the rule %s", (origin, rule) => {
  const { lessor, outcome } = start(origin);
  for (const startMs of [2000, 3000]) lessor.setTtl(1n, 1001, startMs, true);
  expect([lessor.nextDeadlineMs, outcome(), lessor.nextDeadlineMs]).toEqual([6000, "stays", 4001]);
  expect(lessor.get(1n)).toMatchObject({ rule: LeaseRule[rule], ttlSeconds: 2 });
});

test.each([
  ["a put", 7000],
  ["a grant of 0.4.0", 7000],
  ["an ordinary grant", 0],
])("renewals move the deadline of %s to %i, and never back", (origin, deadlineMs) => {
  const { lessor, outcome } = start(origin);
  for (const [id, startMs] of [
    [1n, 2000],
    [1n, 1500],
    [9n, 1],
  ])
    lessor.moveDeadline(id, startMs);
  expect([outcome(), lessor.deadlineOf(1n)]).toEqual(["stays", deadlineMs]);
});

test.each([
  ["compacted", "ends"],
  ["revoked", "ends"],
  ["attached again", "stays"],
])("a detached lease that is %s %s", (event, expected) => {
  const { lessor, outcome } = start("a put");
  for (const [at, id] of [0n, 1n, 0n].entries()) lessor.attach(A, id, 3 + at);
  expect([outcome(), lessor.endFirstDetached(4)]).toEqual(["detached", false]);
  if (event === "revoked") lessor.beginRevoke(1n);
  if (event === "attached again") lessor.attach(A, 1n, 6);
  expect(lessor.isDetached(1n)).toBe(event === "compacted");
  expect(lessor.endFirstDetached(5)).toBe(event !== "revoked");
  expect([outcome(), lessor.firstDetachedAt]).toEqual([expected, Infinity]);
});

test("a lease is retained for one entry only", () => {
  const { lessor, outcome } = start("a put");
  lessor.retain(1n);
  lessor.detach(A);
  lessor.attach(B, 1n, 3);
  expect([outcome(), lessor.ownLeaseOf(B)]).toEqual(["stays", 1n]);
  lessor.retain(2n);
  lessor.attach(B, 0n, 4);
  expect(outcome()).toBe("detached");
});

test("a snapshot that overtakes an entry forgets the leases which that entry retained", () => {
  const { database, lessor, outcome } = start("a put");
  lessor.retain(1n);
  lessor.detach(A);
  const loader = lessor.loaderOf(database);
  while (!loader.step());
  loader.attach(A, 1n);
  lessor.replaceBy(loader);
  expect(lessor.ownLeaseOf(A)).toBe(1n);
  lessor.retain(2n);
  lessor.attach(A, 0n, 4);
  expect(outcome()).toBe("detached");
});
