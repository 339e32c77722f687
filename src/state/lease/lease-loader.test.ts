// A start sorts what it loads, and a received snapshot is loaded in steps. Members must not differ because of that.
import { expect, spyOn, test } from "bun:test";
import * as fc from "fast-check";
import { latin1Bytes, latin1Text } from "../../base/bytes.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { runs, testSeed } from "../../io/testing/test-seed.ts";
import { Lessor } from "./lessor.ts";

const OPTIONS = { ttlSecondsMin: 2, hashSeed: 5 };
/** The sorter rounds, so it cannot tell neighbors apart if other IDs are far away. */
const IDS = {
  random: (random) => BigInt.asIntN(64, (BigInt(random.uint32()) << 32n) + BigInt(random.uint32())),
  small: (random) => BigInt(1 + random.below(900)),
  negative: (random) => -BigInt(1 + random.below(900)),
  highest: (random) => 2n ** 63n - BigInt(1 + random.below(900)),
};
const KEY_LENGTHS = [0, 40, 300, 9000];

const shapes = fc.record({
  seed: fc.nat(),
  leaseCount: fc.oneof(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 1, max: 700 })),
  keyCount: fc.nat(700),
  idKinds: fc.subarray(Object.keys(IDS), { minLength: 1 }),
  keyLengths: fc.subarray(KEY_LENGTHS, { minLength: 1 }),
});

/** Returns a lessor with leases of every kind, of which some are detached or revoked, and the keys of its store. */
function fill(database, { seed, leaseCount, keyCount, idKinds, keyLengths }) {
  const [random, lessor] = [new SeededRandom(seed), new Lessor(database, OPTIONS)];
  const ids = Array.from({ length: leaseCount }, () => IDS[random.pick(idKinds)](random));
  for (const id of new Set(ids)) {
    const startMs = random.pick([1, 8e15, 1.8e12 + random.below(500)]);
    random.pick([
      () => lessor.grant(id, 1 + random.below(5)),
      () => lessor.grantExactly(id, 5, startMs),
      () => lessor.setTtl(id, 5000, startMs, true),
    ])();
  }
  const keys = Array.from({ length: keyCount }, (_, at) =>
    latin1Bytes(`${random.below(10)}/${at}`.padEnd(random.pick(keyLengths), "z")),
  );
  const stored = new Map();
  for (const [at, key] of [...keys, ...keys.slice(0, keyCount / 4)].entries()) {
    const id = random.pick(ids);
    if (!lessor.has(id)) continue;
    lessor.attach(key, id, 2 + at);
    stored.set(key, id);
  }
  // The key of a lease that has no row stays unattached.
  stored.set(latin1Bytes("orphan"), 1000n);
  lessor.endEntry();
  return { lessor, stored };
}

/** Returns all that a lessor knows, and empties its queues to show their order. */
function drain(lessor, keys) {
  const describe = () => ({
    leases: Array.from(lessor.leases(), (lease) => ({ ...lease })),
    keys: Array.from(lessor.leases(), ({ id }) => Array.from(lessor.keysOf(id), shortText)),
    owners: keys.map((key) => lessor.leaseOf(key)),
    totals: [lessor.nextDeadlineMs, lessor.firstDetachedAt, lessor.expiringKeysMax()],
  });
  const loaded = describe();
  // Full leaves must split and shrink like others.
  for (const [at, key] of keys.entries()) {
    const { id } = loaded.leases[at % loaded.leases.length];
    if (at % 3 === 0) lessor.detach(key);
    else if (at % 3 === 1 && lessor.has(id)) lessor.attach(key, id, 5000 + at);
  }
  lessor.endEntry();
  const changed = describe();
  const detached = [];
  while (lessor.endFirstDetached(Infinity)) detached.push([lessor.firstDetachedAt, lessor.count()]);
  const due = Array.from({ length: lessor.deadlineCount() }, () =>
    lessor.takePastDeadline(Infinity),
  );
  return { loaded, changed, detached, due };
}

const shortText = (key) => `${latin1Text(key.subarray(0, 12))} ${key.length}`;

test("a start, a received snapshot and a restore give the state of the lessor that wrote the rows", () => {
  const property = fc.property(shapes, (shape) => {
    const database = openTestDatabase();
    const { lessor: writer, stored } = fill(database, shape);
    const visitAll = (visit) => stored.forEach((id, key) => void visit(key, id));

    const started = new Lessor(database, OPTIONS);
    started.loadKeys(visitAll);

    const replaced = new Lessor(openTestDatabase(), OPTIONS);
    const loader = replaced.loaderOf(database);
    while (!loader.step());
    visitAll((key, id) => loader.attach(key, id));
    replaced.replaceBy(loader);

    const restored = new Lessor(database, OPTIONS, fill(openTestDatabase(), shape).lessor);

    const expected = drain(writer, [...stored.keys()]);
    for (const lessor of [started, replaced, restored])
      expect(drain(lessor, [...stored.keys()])).toEqual(expected);
  });
  fc.assert(property, { seed: testSeed, numRuns: runs(80) });
});

test.each([
  ["has only replayed a log", 2, false, false],
  ["has another minimum", 9, false, true],
  ["has led", 2, true, true],
])(
  "a restart reads the leases only if needed, after a lessor that %s",
  (_, minimum, hasLed, isRead) => {
    const [database, key] = [openTestDatabase(), latin1Bytes("a")];
    const earlier = new Lessor(database, OPTIONS);
    earlier.grant(1n, 5);
    earlier.attach(key, 1n);
    if (hasLed) earlier.promote({ monotonicMs: () => 0, expiredUpToMs: () => 0 }, 0);
    using scan = spyOn(database, "scan");
    const lessor = new Lessor(database, { ttlSecondsMin: minimum }, earlier);
    expect(scan.mock.calls.length > 0).toBe(isRead);
    expect([lessor.get(1n).ttlSeconds, lessor.leaseOf(key)]).toEqual([Math.max(5, minimum), 1n]);
  },
);
