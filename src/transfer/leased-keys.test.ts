// Transfers of keys with each kind of lease, which must spare the keys of running programs.
import { expect, spyOn, test } from "bun:test";
import { latin1Bytes, utf8 } from "../base/bytes.ts";
import { leaseStateOf } from "./etcd/index.ts";
import { applyTransfer, exportKeys, OUTCOMES, Ownership, planTransfer } from "./index.ts";
import { wasRestored } from "./store.ts";
import { MemoryStore } from "./testing/memory-store.ts";

const SOURCE = { key: latin1Bytes("a/"), isPrefix: true };
const transfer = (kind, options) => ({ kind, from: SOURCE, to: latin1Bytes("b/"), ...options });
const outcomesOf = ({ counts }) => OUTCOMES.filter((each) => counts[each] > 0).join();
const remove = (store, ...keys) => store.write({ puts: [], deletes: keys.map(latin1Bytes) });

/** The ID of a lease is its TTL. A heartbeat has at most 600 seconds, and the lease 20 is a deadline. */
const KINDS = {
  data: {},
  heartbeat: { lease: "600" },
  timer: { lease: "601" },
  ended: { lease: "dead" },
  deadline: { lease: "30", expiry: { deadlineMs: 30_000, ttlMs: 30_000 } },
  unrecorded: { lease: "20" },
};

function storeWith(records) {
  const store = new MemoryStore();
  for (const [key, [kind, value = "v"]] of Object.entries(records)) {
    store.write({
      puts: [{ key: latin1Bytes(key), value: utf8(value), ...KINDS[kind] }],
      deletes: [],
    });
    store.leases.add(KINDS[kind].lease);
  }
  store.leaseState = async (lease) => {
    const grantedTTL = Number(lease) || 0;
    return leaseStateOf({ TTL: grantedTTL / 2, grantedTTL, has_deadline: lease === "20" });
  };
  return store;
}

async function importOf(store, options) {
  const parts = await Array.fromAsync(exportKeys(store, SOURCE));
  return { kind: "import", file: { open: () => parts.map(({ text }) => utf8(text)) }, ...options };
}

test.each(Object.keys(KINDS))("only a key with a heartbeat is held: %s", async (kind) => {
  const unlessHeld = (outcome) => (kind === "heartbeat" ? "held" : outcome);
  const outcome = async (records, given) =>
    outcomesOf(await planTransfer(storeWith(records), given));
  const source = { "a/1": [kind] };
  const copied = kind === "ended" ? "gone" : "created";
  expect(await outcome(source, transfer("move"))).toBe(unlessHeld("created"));
  expect(await outcome(source, transfer("copy"))).toBe(copied);
  const destination = { "a/1": ["data"], "b/1": [kind, "other"] };
  expect(await outcome(destination, transfer("copy"))).toBe("existing");
  const overwrite = { overwrite: true };
  expect(await outcome(destination, transfer("copy", overwrite))).toBe(unlessHeld("overwritten"));

  const imported = (options) => importOf(storeWith(source), options);
  expect(await outcome({}, await imported())).toBe(unlessHeld(copied));
  expect(await outcome({}, await imported({ dropLeases: true }))).toBe("created");
  expect(await outcome({}, await imported({ to: latin1Bytes("b/") }))).toBe(copied);
  // An import undoes the write that has given a lease to a key without one.
  const restored = await outcome({ "a/1": ["heartbeat", "other"] }, await imported(overwrite));
  expect(restored).toBe({ data: "overwritten", ended: "gone" }[kind] ?? "held");
  const replaced = await outcome({ "a/1": ["data", "other"] }, await imported(overwrite));
  expect(replaced).toBe(kind === "ended" ? "gone" : "overwritten");
});

test.each([
  ["a/600", "heartbeat", "v", 1],
  ["a/601", "timer", "", 1],
  ["a/601", "timer", "v", 0],
])("%s with a %s and the value %j is held, and counts as %d locks", async (key, ...row) => {
  const [kind, value, locks] = row;
  const plan = await planTransfer(storeWith({ [key]: [kind, value] }), transfer("copy"));
  expect([outcomesOf(plan), plan.locks]).toEqual(["held", locks]);
});

test.each([
  ["timer", ["timer"], "identical"],
  ["timer", ["timer", "other"], "existing"],
  ["timer", ["data"], "existing"],
  ["timer", ["deadline"], "existing"],
  ["data", ["timer"], "existing"],
])("a copy of %s over %j is %s", async (kind, destination, outcome) => {
  const store = storeWith({ "a/1": [kind], "b/1": destination });
  expect(outcomesOf(await planTransfer(store, transfer("copy")))).toBe(outcome);
});

test("a copy ends when its source would, and a move keeps the lease", async () => {
  const store = storeWith({ "a/1": ["timer"], "a/2": ["deadline"] });
  store.wallMs = () => 1000;
  await applyTransfer(store, await planTransfer(store, transfer("copy")));
  await applyTransfer(store, await planTransfer(store, transfer("move", { to: utf8("c/") })));
  const [timer, deadline, moved] = await store.readKeys(["b/1", "b/2", "c/1"].map(latin1Bytes));
  expect([timer.expiry, deadline.expiry, moved.lease]).toEqual([
    { deadlineMs: 301_500, ttlMs: 601_000 },
    KINDS.deadline.expiry,
    "601",
  ]);
  expect(deadline.lease).not.toBe(KINDS.deadline.lease);
});

test("a cluster without deadlines grants one lease for the copies that shared one", async () => {
  const store = storeWith({ "a/1": ["timer"], "a/2": ["timer"], "a/3": ["heartbeat"] });
  const [{ commit, leaseState, failureOf }, granted] = [store, new Map()];
  store.commit = async (transaction) => {
    if (transaction.puts.some(({ expiry }) => expiry)) throw new Error("no deadlines");
    return commit.call(store, transaction);
  };
  store.failureOf = (error) =>
    error.message === "no deadlines" ? "deadlinesUnsupported" : failureOf(error);
  store.leaseState = (lease) => leaseState(lease.length > 3 ? (granted.get(lease) ?? 0) : lease);
  const ttls = [];
  store.grantLease = async (lease, ttlSeconds) => {
    ttls.push(ttlSeconds);
    granted.set(lease, ttlSeconds);
    store.leases.add(lease);
  };
  const result = await applyTransfer(store, await planTransfer(store, transfer("copy")));
  expect([result.counts.created, ttls]).toEqual([3, [301, 300]]);
});

test.each([
  ["another key", (store) => store.put({ other: "" }), true],
  ["a deleted source", (store) => remove(store, "a/2"), false],
])("a copy that is compacted after %s is a snapshot: %p", async (_, change, isSnapshot) => {
  const store = storeWith({ "a/1": ["data"], "a/2": ["data"] });
  const plan = await planTransfer(store, transfer("copy"));
  change(store);
  store.compacted = store.revision;
  expect((await applyTransfer(store, plan)).isSnapshot).toBe(isSnapshot);
});

test.each([true, false])("deletions are told apart (history of keys: %p)", async (hasHistory) => {
  const names = ["a/1", "a/2", "a/3", "a/4"];
  const store = storeWith(Object.fromEntries(names.map((name) => [name, ["heartbeat"]])));
  const records = await store.readKeys(names.map(latin1Bytes));
  const revisions = [remove(store, "a/1", "a/2"), remove(store, "a/3"), remove(store, "a/4")];
  store.put({ other: "" });
  if (hasHistory) store.lastChangeOf = async (key) => revisions[Math.max(0, key.at(-1) - 0x32)];
  const ownership = new Ownership(store);
  const claims = [];
  for (const record of records) claims.push(await ownership.claimOn(SOURCE, record, undefined));
  expect(claims).toEqual([null, null, "released", "released"]);
});

test.each([
  [undefined, null],
  ["600", null],
  ["60", "held"],
])("a key that the user names, and that now has the lease %p", async (lease, claim) => {
  const store = storeWith({ "a/1": ["heartbeat"] });
  const key = latin1Bytes("a/1");
  const [before] = await store.readKeys([key]);
  const now = lease && { ...before, lease };
  const ownership = new Ownership(store);
  expect(await ownership.claimOn({ key, isPrefix: false }, before, now)).toBe(claim);
  expect(await ownership.claimOn(SOURCE, before, now)).toBe(lease ? "held" : "released");
  expect(await ownership.claimOn(SOURCE, undefined, now)).toBe(lease ? "held" : null);
});

test("a failed read does not count as a compaction", async () => {
  const store = storeWith({ "a/1": ["heartbeat"] });
  const [before] = await store.readKeys([latin1Bytes("a/1")]);
  store.lastChangeOf = async () => 3;
  store.readPage = () => Promise.reject(new Error("denied"));
  await expect(new Ownership(store).claimOn(SOURCE, before, undefined)).rejects.toThrow("denied");
});

test("an import skips a key whose deadline has passed", async () => {
  const store = storeWith({});
  store.wallMs = () => KINDS.deadline.expiry.deadlineMs;
  const plan = await planTransfer(store, await importOf(storeWith({ "a/1": ["deadline"] })));
  expect(outcomesOf(plan)).toBe("gone");
});

test.each([
  ["deadline", 1],
  ["ended", 0],
])("a skipped key of an import is overdue only by its deadline: %s", async (kind, overdue) => {
  const store = storeWith({});
  store.wallMs = () => KINDS.deadline.expiry.deadlineMs;
  const plan = await planTransfer(store, await importOf(storeWith({ "a/1": [kind] })));
  expect(await applyTransfer(store, plan)).toMatchObject({ counts: { gone: 1 }, overdue });
});

test("a key without a lease is in no queue, and each lease is read once", async () => {
  const store = storeWith({ "a/undefined": ["data"], "a/1": ["timer"], "a/2": ["timer"] });
  using reads = spyOn(store, "leaseState");
  expect(outcomesOf(await planTransfer(store, transfer("copy")))).toBe("created");
  expect(reads).toHaveBeenCalledTimes(1);
});

test.each([0, 1])("no revision before the last change %d is read", async (revision) => {
  const store = storeWith({ "a/1": ["heartbeat"] });
  const [before] = await store.readKeys([latin1Bytes("a/1")]);
  store.lastChangeOf = async () => revision;
  store.readPage = () => expect.unreachable();
  expect(await new Ownership(store).claimOn(SOURCE, before, undefined)).toBe("released");
});

test("the writes after an earlier restore are not taken for another one", () => {
  expect([wasRestored(2e9, 2e9 + 1), wasRestored(2e9, 3e9)]).toEqual([false, true]);
});
