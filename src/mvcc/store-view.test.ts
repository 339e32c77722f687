import { expect, spyOn, test } from "bun:test";
import { decodeKeyValue } from "../api/index.ts";
import { runSteps } from "../base/budget.ts";
import { EMPTY_BYTES, utf8, utf8Text } from "../base/bytes.ts";
import { runPaced } from "../io/testing/with-budget.ts";
import { RecordList } from "./record-list.ts";
import { ALL_KEYS, newTestStore, numbered } from "./testing/test-store.ts";

const A = utf8("a");

test("a view inside a revision sees exactly the changes before its limit", () => {
  const { store, put } = newTestStore();
  put(numbered(40));
  const views = [];
  const contentOf = (view) => {
    const list = new RecordList();
    runSteps(view.readInto(list, ...ALL_KEYS, false));
    expect(runSteps(view.count(...ALL_KEYS))).toBe(list.count);
    return list.count === 41 ? list.records()[0] : undefined;
  };
  for (const changes of ["++-+", "+-++", "-+", "+-"]) {
    const transaction = store.beginTransaction();
    for (const change of changes) {
      views.push([
        store.view(transaction.nextRevision, transaction.changeCount),
        transaction.getRecord(A)?.slice(),
      ]);
      if (change === "+") transaction.put(A, new Uint8Array(views.length), 0n);
      else transaction.deleteKey(A);
    }
    transaction.end();
    for (const [view, record] of views) expect(contentOf(view)).toEqual(record);
  }
});

test("the fields of a located key are those of its record, which only an old version needs", () => {
  const { database, store, put, remove } = newTestStore();
  for (const valueBytes of [3, 4]) put("a", valueBytes, 7n);
  remove("a");
  put("a", 5);
  const lookups = spyOn(database, "getRevision");
  for (const [revision, isOld] of [
    [5, false],
    [3, true],
  ]) {
    const view = store.view(revision);
    view.find(A);
    const fields = [
      view.createRevision(),
      view.version(),
      view.valueBytes(),
      decodeKeyValue(view.keyOnlyRecord()).version,
    ];
    expect([lookups.mock.calls.length > 0, view.isReplaced(), view.mayHaveLease()]).toEqual([
      isOld,
      isOld,
      isOld,
    ]);
    expect(fields).toEqual(isOld ? [2, 2, 4, 2] : [5, 1, 5, 1]);
    const lastIds = [1, 2].map((limit) =>
      runSteps(view.readInto(new RecordList(limit), A, EMPTY_BYTES, false)),
    );
    expect([view.keyAfter(lastIds[0]), lastIds[1]]).toEqual([utf8("a\0"), 0]);
    lookups.mockClear();
  }
  expect(() => store.view().readRecord(A)).toThrow("can be decoded");
});

test("reads pause when the budget is spent, and cost little where the index can answer", () => {
  const { store, put, remove } = newTestStore();
  put(numbered(400));
  remove(numbered(390));
  const [past, latest] = [store.view(2), store.view()];
  const unitsOf = (steps) => runPaced(steps, 20, 30).units;
  expect(unitsOf(past.scan(...ALL_KEYS, () => true))).toBeWithin(140, 250);
  expect(unitsOf(past.readInto(new RecordList(), ...ALL_KEYS, true))).toBeWithin(900, 1700);
  expect(unitsOf(past.count(...ALL_KEYS))).toBeWithin(20, 30);
  expect(unitsOf(latest.scan(...ALL_KEYS, () => true))).toBeLessThan(2);
  expect(unitsOf(latest.readInto(new RecordList(1), ...ALL_KEYS, false))).toBeLessThan(5);
});

test.each([
  [3, 2, "k1018"],
  [2, 2, "k1012"],
  [2, 4, "k1012"],
  [2, 5, "k1010"],
  [2, 11, "\0"],
  [3, 20, "\0"],
])("at revision %i, the last %i keys are searched from %j", (revision, count, from) => {
  const { store, put } = newTestStore();
  put(numbered(16));
  put(numbered(4, 16));
  expect(utf8Text(runPaced(store.view(revision).keyFromEnd(...ALL_KEYS, count), 1, 2).result)).toBe(
    from,
  );
});

test("a view with a limit sees all changes of earlier revisions, and a past count may need a walk", () => {
  const { store, put, replace } = newTestStore();
  put(["c", "b", "a"]);
  put(["d", "e"]);
  put("a");
  replace();
  const view = store.view(3, 1);
  expect([
    view.find(A),
    view.modRevision(),
    store.count(...ALL_KEYS, 2),
    store.count(A, EMPTY_BYTES, 0),
  ]).toEqual([true, 2, 3, 1]);
});

test("a read of cached blocks pauses between leaves", () => {
  const { store, put } = newTestStore();
  put(numbered(500));
  const read = () => store.view().readInto(new RecordList(), ...ALL_KEYS, false);
  expect(runPaced(read(), 170, 1).units).toBeGreaterThan(620);
  expect(runPaced(read(), 32, 1).units).toBeLessThan(120);
});
