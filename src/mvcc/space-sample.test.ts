import { expect, spyOn, test } from "bun:test";
import { budget } from "../base/budget.ts";
import { utf8 } from "../base/bytes.ts";
import { LeafProbe, revisionKey } from "../database/index.ts";
import { openTestDatabase } from "../database/testing/open-test-database.ts";
import { runPaced, stepsOf, unitsOf } from "../io/testing/with-budget.ts";
import { encodeTombstone } from "./record.ts";
import { SpaceSample } from "./space-sample.ts";
import { Store } from "./store.ts";
import { newTestStore, numbered } from "./testing/test-store.ts";

function openStore() {
  const database = openTestDatabase();
  const store = Store.open({ database, onChanges: () => {} });
  const change = (apply) => {
    const transaction = store.beginTransaction();
    apply(transaction);
    transaction.end();
  };
  const put = (count, keyOf, bytes) => {
    const value = new Uint8Array(bytes);
    for (let i = 0; i < count; i++) change((each) => each.put(utf8(keyOf(i)), value, 0n));
  };
  const remove = (prefix) => change((each) => each.deleteRange(utf8(prefix), utf8(`${prefix}~`)));
  const sample = (afterStep = () => {}) => {
    database.commitNow();
    const running = store.beginSpaceSample();
    for (let isOver = false; !isOver; afterStep()) {
      budget.renew();
      isOver = running.step();
    }
    return running.result();
  };
  return { database, put, remove, sample };
}

test("a few keys that take most of the bytes are found among many small ones", () => {
  const { put, remove, sample } = openStore();
  put(25_000, (i) => `/users/${i}`, 10);
  put(60, () => "/shrunk/key", 100_000);
  put(1, () => "/shrunk/key", 1);
  put(4, (i) => `/deleted/${i}`, 1_000_000);
  remove("/deleted/");
  put(3000, () => "/busy/key", 950);
  put(1, () => "/large/key", 1_000_000);
  const expected = [
    ["/shrunk/", 6e6, 1],
    ["/deleted/", 4e6, 0],
    ["/busy/", 3e6, 1],
    ["/users/", 1.8e6, 25_000],
    ["/large/", 1e6, 1],
  ];
  const found = sample();
  expect(found.map(({ prefix }) => prefix)).toEqual(expected.map(([prefix]) => prefix));
  for (const [at, [, bytes, keys]] of expected.entries()) {
    expect(Math.abs(found[at].bytes - bytes)).toBeLessThan(0.1 * bytes);
    expect(Math.abs(found[at].keys - keys)).toBeLessThanOrEqual(2 + 0.02 * keys);
    expect(found[at].keys === 0).toBe(keys === 0);
  }
});

test("the outdated copies of a leaf in free pages do not count", () => {
  const { database, put, sample } = openStore();
  const snapshot = database.openSnapshot();
  for (let i = 0; i < 100; i++) {
    put(1, () => "/a/key", 50);
    database.commitNow();
  }
  snapshot.close();
  expect(sample()).toMatchObject([{ bytes: expect.closeTo(10_000, -3), errorBytes: 0 }]);
});

test("on a slow disk, a sample reads few pages, and one in each step", () => {
  const { database, put, remove, sample } = openStore();
  put(1000, (i) => `/jobs/${i}`, 1000);
  remove("/");
  database.commitNow();
  const file = database.probedFile();
  const readsByStep = [0];
  const read = (target, position) => {
    readsByStep[0]++;
    budget.spend(3000);
    return file.read(target, position);
  };
  database.probedFile = () => ({ ...file, read });
  const [{ bytes, errorBytes }] = sample(() => readsByStep.unshift(0));
  expect(Math.max(...readsByStep)).toBe(1);
  expect(readsByStep.length).toBeLessThan(50);
  expect(Math.abs(bytes - 1.1e6)).toBeLessThan(errorBytes);
});

test("a store without history is measured exactly, from the index, and lists a thousand prefixes", () => {
  const { database, store, put, remove, compact } = newTestStore();
  put(
    [
      "gone/a",
      ...numbered(20).map((name) => `${name.slice(1)}/`),
      ...numbered(1010).map((name) => `${name}/`),
    ],
    4,
  );
  put(["large/a", "large/b"], 43);
  compact(remove("gone/a"));
  database.probedFile = null;
  const sample = store.beginSpaceSample();
  expect(runPaced(stepsOf(() => sample.step())).units).toBeWithin(3630, 3710);
  const [first, ...others] = sample.result();
  expect(first).toEqual({ prefix: "large/", bytes: 200, errorBytes: 0, keys: 2 });
  expect(others.map(({ bytes }) => bytes)).toEqual(new Array(999).fill(60));
});

test.each([5, 12, 30])(
  "each of %i old versions in a small file counts once, unless it is compacted",
  (count) => {
    const { database, store, put, remove, compact } = newTestStore();
    const key = "a/".padEnd(200, "k");
    for (let i = 0; i < 9; i++) put([key, "b/gone"], 750);
    remove("b/gone");
    const revision = put(key, 750);
    for (let i = 0; i < count; i++) put(key, 750);
    database.commitNow();
    database.openSnapshot();
    compact(revision);
    const sample = store.beginSpaceSample();
    runPaced(
      stepsOf(() => sample.step()),
      90,
      50,
    );
    expect(sample.result()).toEqual([
      { prefix: "a/", bytes: expect.closeTo(1000 * (count + 1), -3), errorBytes: 0, keys: 1 },
    ]);
  },
);

test("of millions of keys, every second one is looked at, and about 20,000 are chosen", () => {
  const count = 4_000_000;
  let copies = 0;
  // The scan ends after the first hundredth of the keys.
  const limits = [count];
  const index = {
    idLimit: () => limits.pop() ?? count / 100,
    isHeld: () => true,
    isLive: () => true,
    valueBytes: () => 48,
    sizes: { valueBytes: 48 * count },
    liveCount: () => count,
    revisionCount: () => count,
    copyKey: () => ++copies && utf8("a/"),
  };
  const sample = new SpaceSample(() => ({ index }));
  runPaced(stepsOf(() => sample.step()));
  expect(copies).toBeWithin(195, 205);
  expect(sample.result()).toEqual([
    { prefix: "a/", keys: 200 * copies, bytes: 20_000 * copies, errorBytes: 0 },
  ]);
});

const rowAt = (revision) => revisionKey(revision, 0, false);
const recordOf = (name) => encodeTombstone(utf8(name));

test.each([
  ["an old version", rowAt(2), recordOf("a"), 1000],
  ["a version of a deleted key", rowAt(2), recordOf("b"), 1000],
  ["the current version", rowAt(4), recordOf("a"), 0],
  ["a revision that did not change the key", rowAt(3), recordOf("a"), 0],
  ["a revision before the key existed", rowAt(1), recordOf("a"), 0],
  ["an unknown key", rowAt(0), recordOf("c"), 0],
  ["a row of another bucket", rowAt(2).subarray(0, 8), recordOf("a"), 0],
  ["a record that is cut off", rowAt(2), Uint8Array.of(10, 0x81), 0],
  ["a key length of three bytes", rowAt(2), Uint8Array.of(10, 0x81, 0x80, 0, 97), 0],
])("a probe that finds %s is checked against the index", (_, row, record, historyBytes) => {
  const { database, store, put, remove } = newTestStore();
  put(["a", "b"]);
  remove("b");
  put("a");
  database.probedFile = () => ({ pageCount: 40, pageBytes: 4096 });
  using visit = spyOn(LeafProbe.prototype, "visit");
  visit.mockImplementation((page, visitor) => {
    if (page !== 7) return [];
    budget.spend(1);
    visitor(row, record, 1000);
    return [];
  });
  const sample = store.beginSpaceSample();
  // A page in use costs at least 50 units, and each of the free ones a single unit.
  expect(
    runPaced(
      stepsOf(() => sample.step()),
      55,
      2,
    ).units,
  ).toBeWithin(93, 97);
  expect(sample.result()).toEqual([
    { prefix: "", bytes: 52 + historyBytes, errorBytes: 0, keys: 1 },
  ]);
});

test("the thousand largest prefixes are listed in any order of writing, and deleted keys are not counted", () => {
  const { store, change, put, remove } = newTestStore();
  const sizes = Array.from({ length: 1003 }, (_, i) => (i * 7) % 1003);
  const zeros = new Uint8Array(1003);
  change(
    numbered(1003).map((name) => `${name}/`),
    (each, key) => each.put(key, zeros.subarray(0, sizes.pop()), 0n),
  );
  put("k1000/gone");
  remove("k1000/gone");
  const sample = store.beginSpaceSample();
  runPaced(
    stepsOf(() => sample.step()),
    60,
  );
  expect(sample.result().map(({ bytes }) => bytes)).toEqual(
    Array.from({ length: 1000 }, (_, i) => 1058 - i),
  );
  expect(unitsOf(() => sample.result())).toBeCloseTo(1003 / 8);
});

test("small groups are added up under their parent, and large ones stay distinct", () => {
  const { put, remove, sample } = openStore();
  put(3000, (i) => `/jobs/${i}/state`, 1000);
  put(500, (i) => `/jobs/index/${i}`, 1000);
  put(1000, (i) => `/registry/pods/${i}`, 1000);
  put(20, (i) => `/registry/nodes/${i}`, 1000);
  put(60, (i) => `/app/cfg/${i}`, 1000);
  const keysByPrefix = () => sample().map(({ prefix, keys }) => [prefix, keys]);
  const others = [
    ["/registry/pods/", 1000],
    ["/jobs/index/", 500],
    ["/app/cfg/", 60],
    ["/registry/nodes/", 20],
  ];
  expect(keysByPrefix()).toEqual([["/jobs/", 3000], ...others]);
  remove("/jobs/");
  expect(keysByPrefix()[0]).toEqual(["/jobs/", 0]);
});

test("a parent stays split if a few groups explain it, as in Kubernetes", () => {
  const { put, sample } = openStore();
  const counts = [300, 200, 120, 90, 80, 70, 60, 40, 10, 10, 5, 5, 5, 5];
  for (const [kind, count] of counts.entries()) put(count, (i) => `/registry/k${kind}/${i}`, 1000);
  expect(sample().slice(0, 8)).toMatchObject(
    counts.slice(0, 8).map((keys, kind) => ({ prefix: `/registry/k${kind}/`, keys })),
  );
});
