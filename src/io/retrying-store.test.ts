import { expect, test } from "bun:test";
import { setImmediate } from "node:timers/promises";
import { ObjectStoreError, UNREACHABLE } from "./object-store.ts";
import { RetryingStore } from "./retrying-store.ts";
import { FaultStore } from "./testing/fault-store.ts";
import { PagedStore } from "./testing/paged-store.ts";
import { SeededRandom } from "./testing/seeded-random.ts";
import { SimClock } from "./testing/sim-clock.ts";
import { pause } from "./timers.ts";

const BYTES = new Uint8Array([1, 2, 3, 4]);
const never = () => new Promise(() => {});

function setUp(backend, onOutage) {
  const clock = new SimClock(0);
  const store = new RetryingStore(backend, clock, new SeededRandom(1), onOutage);
  /** Runs the clock until the call settles, and returns its result or error. */
  const settle = async (call) => {
    const outcome = [];
    void call.catch((error) => error).then((value) => outcome.push(value));
    for (await setImmediate(); outcome.length === 0; await setImmediate()) {
      expect(clock.runNext(clock.monotonicMs() + 3_600_000)).toBe(true);
    }
    return outcome[0];
  };
  return { clock, store, settle };
}

function failWith(inner, ...faults) {
  inner.faults = { next: () => faults.shift() ?? "none" };
}

test("every operation is retried, from the first request on", async () => {
  const inner = new FaultStore();
  const { store, settle, clock } = setUp(inner);
  const calls = [
    [() => store.create("a", BYTES), true],
    [() => store.read("a"), BYTES],
    [async () => (await store.list("")).length, 1],
    [() => store.remove("a"), undefined],
  ];
  for (const [call, expected] of calls) {
    failWith(inner, "refused", "refused");
    expect(await settle(call())).toEqual(expected);
  }
  expect(inner.calls).toEqual({ create: 3, read: 3, list: 3, remove: 3 });
  expect(clock.pendingCount).toBe(0);
});

test.each([
  ["a permanent error", { status: 403 }, 0, 0],
  ["an unreachable address", { code: UNREACHABLE, isTransient: true }, 300, 1000],
  ["a transient error", { status: 503, isTransient: true }, 8000, 10_000],
  ["an error that lasts long", { status: 410, isTransient: true, retryMs: 75_000 }, 70_000, 75_000],
])("%s is reported in bounded time", async (_name, details, minMs, maxMs) => {
  const error = new ObjectStoreError("failed", details);
  const { store, settle, clock } = setUp({ read: () => Promise.reject(error) });
  expect(await settle(store.read("a"))).toBe(error);
  expect(clock.monotonicMs()).toBeWithin(minMs, maxMs + 1);
  expect(clock.pendingCount).toBe(0);
});

test("a request without a response is hedged after two seconds and then aborted", async () => {
  const signals = [];
  const create = async (_name, _bytes, { signal }) => signals.push(signal) > 1 || never();
  const { store, settle, clock } = setUp({ create });
  expect(await settle(store.create("a", BYTES))).toBe(true);
  expect(clock.monotonicMs()).toBeWithin(2000, 2001);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
});

test("a store that never responds times out, and all attempts are aborted", async () => {
  const signals = [];
  const remove = (_name, { signal }) => signals.push(signal) && never();
  const { store, settle, clock } = setUp({ url: "s3://b", remove });
  const error = await settle(store.remove("a"));
  expect(error).toMatchObject({ message: "remove s3://b/a: no response within 10 s" });
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, true, true]);
  expect(clock.pendingCount).toBe(0);
});

test.each([
  ["an upload", (store) => store.create("a", new Uint8Array(4 << 20)), 50_000],
  ["a download", (store) => store.read("a"), 1500],
])("%s is hedged only after its progress has ended", async (_name, call, stepMs) => {
  const startsMs = [];
  const transfer = async ({ noteProgress }) => {
    if (startsMs.push(clock.monotonicMs()) > 1) return true;
    for (let step = 1; step <= 5; step++) {
      await pause(clock, stepMs);
      noteProgress(step << 19);
    }
    return never();
  };
  const { store, settle, clock } = setUp({
    create: (_name, _bytes, attempt) => transfer(attempt),
    read: (_name, attempt) => transfer(attempt),
  });
  expect(await settle(call(store))).toBe(true);
  expect(startsMs[1]).toBeWithin(6 * stepMs, 6.5 * stepMs);
});

test("a denied create means that the name is taken only if the object exists", async () => {
  const denied = new ObjectStoreError("denied", { status: 403 });
  const read = async (name) => (name === "a" ? BYTES : null);
  const { store, settle } = setUp({ create: () => Promise.reject(denied), read });
  expect(await settle(store.create("a", BYTES))).toBe(false);
  expect(await settle(store.create("b", BYTES))).toBe(denied);
});

test("a slow file system is neither hedged nor timed out", async () => {
  let attempts = 0;
  const remove = () => ++attempts && pause(clock, 60_000);
  const { store, settle, clock } = setUp({ isLocal: true, remove });
  expect([await settle(store.remove("a")), attempts]).toEqual([undefined, 1]);
});

test("a member's hung file system times out early, however large the object is", async () => {
  let attempts = 0;
  const create = () => ++attempts && never();
  const { store, settle, clock } = setUp({ isLocal: true, hasTimeout: true, create });
  const error = await settle(store.create("a", new Uint8Array(4 << 20)));
  expect([error.code, attempts, clock.monotonicMs()]).toEqual(["Timeout", 1, 10_000]);
});

test("create recognizes the object of an attempt whose response was lost", async () => {
  const inner = new FaultStore();
  const { store, settle } = setUp(inner);
  failWith(inner, "answer-lost");
  expect(await settle(store.create("a", BYTES))).toBe(true);
  failWith(inner, "answer-lost");
  expect(await settle(store.create("a", BYTES.toReversed()))).toBe(false);
  // Without an earlier attempt, an identical object belongs to somebody else.
  expect(await settle(store.create("a", BYTES))).toBe(false);
  failWith(inner, "answer-lost");
  inner.faults.halvesReads = true;
  expect(await settle(store.create("b", BYTES))).toMatchObject({ code: "IncompleteBody" });
});

test("a listing retries only the page that failed, and is sorted", async () => {
  const tokens = [];
  const list = async (_prefix, _attempt, token) => {
    if (tokens.push(token) === 2) throw new ObjectStoreError("reset", { isTransient: true });
    return token === ""
      ? { objects: [{ name: "b" }], nextToken: "2" }
      : { objects: [{ name: "a" }], nextToken: "" };
  };
  const { store, settle } = setUp({ list });
  expect(await settle(store.list(""))).toEqual([{ name: "a" }, { name: "b" }]);
  expect(tokens).toEqual(["", "2", "2"]);
});

/** A bucket whose listings take `listMs`, which loses the first of them and stops responding at `deadAtMs`. */
function slowBucket({ listMs, lost = 0, deadAtMs = Infinity, read = async () => null }) {
  const seen = { attempts: [], inFlightMax: 0 };
  const isDead = () => fixture.clock.monotonicMs() >= deadAtMs;
  const list = (_prefix, { signal }) =>
    new Promise((resolve, reject) => {
      const isLost = seen.attempts.push(signal) <= lost;
      const inFlight = seen.attempts.filter(({ aborted }) => !aborted).length;
      seen.inFlightMax = Math.max(seen.inFlightMax, inFlight);
      const timer = fixture.clock.setTimer(listMs, () => isLost || isDead() || resolve([]));
      signal.onabort = () => {
        timer.cancel();
        reject(new Error("aborted"));
      };
    });
  const fixture = setUp({ list, read: () => (isDead() ? never() : read()) });
  return Object.assign(fixture, { seen });
}

test.each([
  [12_000, 0, 12_000],
  [300_000, 0, 300_000],
  [1, 1, 2001],
  [1, 2, 6001],
  [12_000, 1, 26_000],
])("a listing of %d ms with %d lost attempts succeeds after %d ms", async (listMs, lost, endMs) => {
  const denied = new ObjectStoreError("denied", { status: 403 });
  for (const read of [undefined, () => Promise.reject(denied)]) {
    const { store, settle, clock, seen } = slowBucket({ listMs, lost, read });
    expect(await settle(store.list(""))).toEqual([]);
    expect([clock.monotonicMs(), seen.inFlightMax, clock.pendingCount]).toEqual([endMs, 2, 0]);
  }
});

test.each([0, 4000, 100_000])(
  "a listing notices a store that dies after %d ms",
  async (deadAtMs) => {
    const { store, settle, clock } = slowBucket({ listMs: 200_000, deadAtMs });
    expect((await settle(store.list(""))).message).toMatch(/no response within \d+ s$/);
    expect(clock.monotonicMs()).toBeWithin(deadAtMs, deadAtMs + 10_001);
  },
);

test("a listing that never ends fails after five minutes, and names delete markers", async () => {
  const { store, settle, clock } = slowBucket({ listMs: 3_000_000 });
  expect((await settle(store.list(""))).message).toMatch(/within 310 s.*delete markers/);
  expect(clock.pendingCount).toBe(0);
});

test("a member's file system times out only once no system call returns", async () => {
  const create = async (_name, _bytes, { noteProgress }) => {
    for (let call = 0; call < 5; call++) await pause(clock, 9000).then(() => noteProgress(0));
    return never();
  };
  const { store, settle, clock } = setUp({ isLocal: true, hasTimeout: true, create });
  const error = await settle(store.create("a", BYTES));
  expect([error.code, clock.monotonicMs()]).toEqual(["Timeout", 55_000]);
});

test.each([
  [1, []],
  [2, [true, false]],
])("%d failures of a request that recovers are reported as %j", async (count, expected) => {
  const inner = new FaultStore();
  const reports = [];
  const { store, settle } = setUp(inner, (isFailing) => reports.push(isFailing));
  failWith(inner, ...Array(count).fill("refused"));
  await settle(store.read("a"));
  await settle(store.read("a"));
  expect(reports).toEqual(expected);
});

test("an outage lasts until a request succeeds while no other one is failing", async () => {
  const reports = [];
  const remove = () => Promise.reject(new ObjectStoreError("busy", { isTransient: true }));
  const backend = { remove, read: () => pause(clock, 1000) };
  const { store, settle, clock } = setUp(backend, (isFailing) => reports.push(isFailing));
  await settle(Promise.all([store.remove("a"), store.read("a")]));
  expect(new Set(reports.splice(0))).toEqual(new Set([true]));
  await settle(store.read("a"));
  expect(reports).toEqual([false]);
});

test("only hedges and probes ask for a new connection", async () => {
  const attempts = [];
  const send = (_name, { needsNewConnection }) =>
    attempts.push(needsNewConnection) && pause(clock, 3000).then(() => []);
  const { store, settle, clock } = setUp({ list: send, read: send });
  await settle(store.list(""));
  expect(attempts).toEqual([false, true, true]);
});

test.each([
  ["a shared store uses new connections for a minute", "readVersion", true, false],
  ["so does a store that distrusts idle connections", "read", true, true],
  ["another store keeps using its connections", "read", false, false],
])("after a hedge, %s", async (_name, method, avoidsPool, distrusts) => {
  const attempts = [];
  const send = async (...args) => attempts.push(args.at(-1).needsNewConnection) > 1 || never();
  const { store, settle, clock } = setUp({ [method]: send, create: send });
  if (distrusts) store.distrustIdleConnections();
  await settle(store[method]("a", ""));
  for (const waitMs of [59_000, 2000]) {
    await settle(pause(clock, waitMs));
    await settle(store.create("a", BYTES));
  }
  expect(attempts).toEqual([false, true, avoidsPool, false]);
});

test("a hedge that loses leaves a shared store its connections", async () => {
  const attempts = [];
  const send = (...args) => attempts.push(args.at(-1).needsNewConnection) && pause(clock, 2500);
  const { store, settle, clock } = setUp({ readVersion: send });
  for (let count = 0; count < 2; count++) await settle(store.readVersion("a", ""));
  expect(attempts).toEqual([false, true, false, true]);
});

test("a freeze does not use up the time limit of a request", async () => {
  const response = Promise.withResolvers();
  const { store, clock } = setUp({ read: () => response.promise });
  const result = store.read("a");
  // A freeze delays all timers, and they fire before the response is read.
  clock.stand(30_000);
  clock.advance(0);
  response.resolve(BYTES);
  expect(await result).toBe(BYTES);
});

test("the error of a request is known while it is being retried", async () => {
  const error = new ObjectStoreError("busy", { isTransient: true });
  const { store, settle, clock } = setUp({ read: () => Promise.reject(error) });
  const call = store.read("a").catch(() => {});
  await settle(pause(clock, 3000));
  expect(store.retriedError()).toBe(error);
  await settle(call);
  expect(store.retriedError()).toBeNull();
});

test.each([
  ["honors", ["", "189"], ["189"]],
  ["ignores", ["", ...Array(5).fill("189")], Array(5).fill("189")],
  ["rejects", ["", "189", ...Array(5).fill("")], Array(5).fill("")],
  ["unsorted", Array(5).fill(""), Array(5).fill("")],
])(
  "a listing after a name has exactly the later names (store: %s)",
  async (kind, first, second) => {
    const inner = new FaultStore();
    const names = Array.from({ length: 100 }, (_, at) => `${100 + at}`);
    for (const name of names) inner.objects.set(name, BYTES);
    const backend = new PagedStore(inner, kind, 20);
    const outages = [];
    const { store } = setUp(backend, (isFailing) => outages.push(isFailing));
    for (const starts of [first, second]) {
      const objects = (await Array.fromAsync(store.pages("", "189"))).flat();
      expect(objects.map(({ name }) => name).sort()).toEqual(names.slice(90));
      expect(backend.starts.splice(0)).toEqual(starts);
    }
    expect(outages).toEqual([]);
  },
);
