import { expect, spyOn, test } from "bun:test";
import { decodeDeleteRangeResponse, decodeKeyValue, decodeRangeResponse } from "../../api/index.ts";
import { budget, runSteps } from "../../base/budget.ts";
import { concatBytes, utf8, utf8Text } from "../../base/bytes.ts";
import { runPaced } from "../../io/testing/with-budget.ts";
import { StoreView } from "../../mvcc/store-view.ts";
import { KeyExpiries } from "./key-expiries.ts";
import { pendingRange, ResponseSize } from "./pending-response.ts";
import { CommandLog } from "./testing/command-log.ts";
import { many, put, range, remove, txnOf } from "./testing/operations.ts";

const [ASCEND, DESCEND] = [1, 2];
const [VERSION, CREATE, MOD, VALUE] = [1, 2, 3, 4];

/** The keys a, b, c and d were created at 3, 5, 2 and 4, and last changed at 8, 5, 6 and 4. */
const small = new CommandLog();
small.run("leaseGrant", { ID: 1n, TTL: 60 });
for (const [key, value] of ["c0", "a0", "d2", "b4", "c1", "a0", "a3"])
  small.txn([put(key, { value: utf8(value), lease: 1n })]);

const large = new CommandLog();
large.txn(many(600, (i) => put(`k${1000 + i}`)));

function pendingOf({ store }, fields) {
  return pendingRange(txnOf([range("a", "z", fields)]).success[0].request_range, store.revision());
}

test.each([
  [{}, "abcd", 8],
  [{ limit: 4 }, "abcd", 8],
  [{ limit: 3, keys_only: true }, "abc+", 3],
  [{ count_only: true }, "", 0],
  [{ revision: 5 }, "abcd", 6],
  [{ min_mod_revision: 6 }, "ac", 0],
  [{ max_mod_revision: 5 }, "bd", 0],
  [{ min_create_revision: 4, limit: 2 }, "bd", 0],
  [{ max_create_revision: 3 }, "ac", 0],
  [{ max_create_revision: 3, limit: 1 }, "a+", 0],
  [{ min_create_revision: 3, max_create_revision: 4 }, "ad", 0],
  [{ sort_order: DESCEND }, "dcba", 8],
  [{ sort_order: DESCEND, limit: 1 }, "d+", 0],
  [{ sort_order: DESCEND, limit: 1, min_mod_revision: 8 }, "a", 0],
  [{ sort_target: VERSION }, "bdca", 8],
  [{ sort_target: VERSION, sort_order: DESCEND }, "acbd", 8],
  [{ sort_target: CREATE }, "cadb", 8],
  [{ sort_target: VALUE }, "cdab", 8],
  [{ sort_target: MOD, limit: 1 }, "b+", 0],
  [{ sort_target: MOD, limit: 1, min_mod_revision: 1 }, "d+", 0],
  [{ sort_target: MOD, limit: 1, sort_order: ASCEND }, "d+", 0],
  [{ sort_target: MOD, limit: 1, sort_order: DESCEND }, "a+", 0],
])(
  "a range with %j returns %j, of which the index foresees %i bytes",
  (fields, expected, bytes) => {
    const [pending, size] = [pendingOf(small, fields), new ResponseSize()];
    runSteps(pending.estimate(small.store, size));
    const { kvs, more, count } = pending.readNow(small.store);
    const found =
      kvs.map((record) => utf8Text(decodeKeyValue(record).key)).join("") + (more ? "+" : "");
    expect([found, count, size.expectedBytes, pending.header]).toEqual([
      expected,
      4,
      bytes,
      { revision: 8 },
    ]);
  },
);

test.each([
  [VALUE, 1n],
  [CREATE, 0n],
])(
  "as in etcd, keys without values keep their lease only if sorted by value (%#)",
  (sort_target, lease) => {
    const { kvs } = pendingOf(small, { sort_target, keys_only: true }).readNow(small.store);
    expect(decodeKeyValue(kvs[0])).toEqual({
      key: utf8("c"),
      value: utf8(""),
      create_revision: 2,
      mod_revision: 6,
      version: 2,
      lease,
    });
  },
);

test.each([
  [{ limit: 1 }, 40],
  [{ limit: 1, sort_order: DESCEND }, 40],
  [{ limit: 1, min_mod_revision: 1 }, 40],
  [{ limit: 1, sort_target: MOD, sort_order: ASCEND }, 200],
  [{ sort_target: MOD }, 1000],
  [{ min_mod_revision: 9 }, 200],
])("a range of 600 keys with %j takes at most %i units, in steps", (fields, unitsMax) => {
  const { units } = runPaced(
    pendingOf(large, fields).read(large.store, new ResponseSize()),
    60,
    20,
  );
  expect(units).toBeLessThan(unitsMax);
});

test("the size of a response counts its records, its reads and the keys that are being sorted", () => {
  const log = new CommandLog();
  log.txn([put("a")]);
  log.txn([...many(39, () => range("a")), remove("a", "", { prev_kv: true })]);
  const [{ reply, store }, size] = [log, new ResponseSize()];
  expect([size.heldBytes(), reply.hasManyOperations, reply.isCompacted(store)]).toEqual([
    0,
    false,
    false,
  ]);
  runPaced(reply.estimate(store, size), 5, 10);
  runPaced(reply.read(store, size), 5, 10);
  expect([size.expectedBytes, size.recordBytes(), size.heldBytes()]).toEqual([
    40,
    40 * 11,
    40 * 411,
  ]);
  const wire = (at) => concatBytes(reply.reads[at].result.records.pieces());
  expect([
    decodeRangeResponse(wire(0)).kvs.length,
    decodeDeleteRangeResponse(wire(39)).prev_kvs.length,
  ]).toEqual([1, 1]);
  reply.header = { revision: 9 };
  expect(reply.plain().header).toEqual({ revision: 9 });

  const sorting = new ResponseSize();
  budget.renew(0);
  const steps = pendingOf(large, { sort_target: MOD }).read(large.store, sorting);
  const held = [...steps.map(() => sorting.heldBytes() - sorting.recordBytes())];
  expect(Math.max(...held)).toBe(400 + 600 * 12);
});

test("sorting with a limit holds few keys, however many it visits", () => {
  const size = new ResponseSize();
  budget.renew(0);
  const steps = pendingOf(large, { sort_order: DESCEND, min_mod_revision: 1, limit: 1 }).read(
    large.store,
    size,
  );
  expect(Math.max(...steps.map(() => size.current.sortingBytes()))).toBe(2 * 2 * 12);
});

test.each([{}, { sort_order: DESCEND }, { min_mod_revision: 1, revision: 5 }])(
  "a whole range with %j reads each record once, and needs no count",
  (fields) => {
    using counts = spyOn(StoreView.prototype, "count");
    using lookups = spyOn(small.database, "getRevision");
    const { kvs } = pendingOf(small, { ...fields, with_expiry: true }).readNow(small.store);
    expect(kvs.map((record) => decodeKeyValue(record).value.length)).toEqual([1, 1, 1, 1]);
    expect([lookups.mock.calls.length, counts.mock.calls.length]).toEqual([4, 0]);
  },
);

test("a plain range is served from cached blocks the second time", () => {
  pendingOf(large, { limit: 100 }).readNow(large.store);
  using lookups = spyOn(large.database, "getRevision");
  expect(pendingOf(large, { limit: 100 }).readNow(large.store).kvs).toHaveLength(100);
  expect(lookups).not.toHaveBeenCalled();
});

function listWithExpiry(log, fields) {
  const pending = pendingOf(log, { ...fields, with_expiry: true });
  const { kvs, more, count } = pending.readNow(log.store, new KeyExpiries(log.lessor));
  return { kvs: kvs.map((record) => decodeKeyValue(record)), more, count };
}

test("a list with deadlines looks up only the records near a key that has a TTL", () => {
  const log = new CommandLog();
  log.txn(many(600, (i) => put(`k${1000 + i}`)));
  const lookupsOfSecondList = () => {
    listWithExpiry(log, {});
    using lookups = spyOn(log.database, "getRevision");
    expect(listWithExpiry(log, {}).kvs).toHaveLength(600);
    return lookups.mock.calls.length;
  };
  log.txn([put("zz", { ttl_ms: 500, lease: 5n })], { startMs: 1000 });
  expect(lookupsOfSecondList()).toBe(0);
  log.txn([put("k1300", { ttl_ms: 500, lease: 6n })], { startMs: 1000 });
  expect(lookupsOfSecondList()).toBeWithin(1, 300);
});

test("cached blocks never hide a deadline, at any revision and with any limit", () => {
  const log = new CommandLog();
  const expiring = (key, lease) => put(key, { ttl_ms: 500, lease });
  const changes = [
    [many(600, (i) => put(`k${1000 + i}`)), []],
    [
      [expiring("k1000", 5n), expiring("k1300", 6n)],
      ["k1000", "k1300"],
    ],
    [
      [put("k1300"), expiring("k1599", 7n)],
      ["k1000", "k1599"],
    ],
    [[remove("k1000"), remove("k1599")], []],
  ];
  for (const [at, [operations]] of changes.entries()) {
    log.txn(operations, { startMs: 1000 });
    // A list without deadlines caches the blocks of all keys.
    pendingOf(log, {}).readNow(log.store);
    for (let past = 0; past <= at; past++) {
      const revision = past + 2;
      const { kvs } = listWithExpiry(log, { revision });
      const found = kvs.filter((kv) => kv.expires_ms === 1500).map((kv) => utf8Text(kv.key));
      expect(found).toEqual(changes[past][1]);
      for (const limit of [0, 1, 301, 600]) {
        // A filter makes the read visit each key.
        const visited = listWithExpiry(log, { revision, limit, min_mod_revision: 1 });
        expect(listWithExpiry(log, { revision, limit })).toEqual(visited);
      }
    }
  }
});
