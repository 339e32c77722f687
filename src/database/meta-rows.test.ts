// Tests the rows of the bucket `meta` under the names that etcd and earlier releases use.
import { expect, mock, test } from "bun:test";
import { EMPTY_BYTES, utf8, utf8Text } from "../base/bytes.ts";
import { crc32c } from "../base/crc32c.ts";
import { withBudget } from "../io/testing/with-budget.ts";
import { BackendHash } from "./backend-hash.ts";
import { bumpRevision } from "./bump-revision.ts";
import {
  readEndedRestores,
  readLastRestore,
  writeEndedRestores,
  writeLastRestore,
} from "./last-restore.ts";
import { numberOf, revisionKey, uint64Bytes } from "./revision-key.ts";
import { openTestDatabase } from "./testing/open-test-database.ts";
import { appliedIndexIn } from "./tree-buckets.ts";

test.each([
  [0, 0, 0, 0],
  [7, 5, 3, 7],
  [3, 7, 5, 7],
  [0, 0, 7, 7],
])(
  "a bump after row %d, scheduled compaction %d and finished compaction %d starts at %d",
  (row, scheduled, finished, before) => {
    const database = openTestDatabase();
    const keyOf = (main) => revisionKey(main, 0, false);
    if (row > 0) database.appendRevision(row, 0, false, EMPTY_BYTES);
    if (scheduled > 0) database.put("meta", utf8("scheduledCompactRev"), keyOf(scheduled));
    if (finished > 0) database.put("meta", utf8("finishedCompactRev"), keyOf(finished));
    const after = before + 100;
    expect(bumpRevision(database, 100)).toEqual({ before, after });
    expect([
      database.getRevision(after, 0),
      database.get("meta", utf8("scheduledCompactRev")),
    ]).toEqual([EMPTY_BYTES, keyOf(after)]);
  },
);

test("the last restore and the 64 latest ended ones are stored as JSON", () => {
  const database = openTestDatabase();
  const read = () => [readLastRestore(database), readEndedRestores(database)];
  expect(read()).toEqual([null, []]);
  const restore = { id: "a", index: 3, previousRevision: 4, revision: 5 };
  const ids = Array.from({ length: 65 }, (_, i) => `${i}`);
  writeLastRestore(database, restore);
  expect(writeEndedRestores(database, ids)).toEqual(ids.slice(1));
  expect(read()).toEqual([restore, ids.slice(1)]);
  expect(
    ["cairnLastRestore", "cairnEndedRestores"].map((name) =>
      JSON.parse(utf8Text(database.get("meta", utf8(name)))),
    ),
  ).toEqual(read());
});

test("the applied index and the rows that go with it are written only when it has changed", () => {
  const database = openTestDatabase();
  database.appliedRows = mock(() => [[utf8("extra"), uint64Bytes(9)]]);
  database.commitToBothMetasNow();
  database.setApplied(7, 3);
  database.commitToBothMetasNow();
  const snapshot = database.openSnapshot();
  const rows = {};
  snapshot.forEach("meta", (key, value) => {
    rows[utf8Text(key)] = numberOf(value);
  });
  expect(rows).toEqual({ consistent_index: 7, term: 3, extra: 9 });
  expect([appliedIndexIn(snapshot.transaction.root()), snapshot.appliedTerm]).toEqual([7, 3]);
  expect(database.appliedRows).toHaveBeenCalledTimes(1);
  expect(() => database.setApplied(6, 3)).toThrow("never goes back");
});

test("the hash covers all names, keys and values in order, except for the member's own rows", () => {
  const database = openTestDatabase();
  for (const name of [
    "consistent_index",
    "term",
    "storageVersion",
    "cairnWriteTimes7",
    "terms",
    "a",
  ])
    database.put("meta", utf8(name), utf8("=1"));
  database.put("lease", utf8("term"), utf8("=2"));
  database.commitNow();
  const covered =
    "alarm auth authRoles authUsers cluster key lease term=2 members members_removed meta a=1 terms=1";
  const steps = [1000, 1].map((units) => {
    const hash = new BackendHash(database.openSnapshot());
    expect(() => hash.hash()).toThrow("the hash is done");
    let count = 1;
    while (!withBudget(units, () => hash.step())) count++;
    hash.close();
    expect(hash.hash()).toBe(crc32c(utf8(covered.replaceAll(" ", ""))));
    return count;
  });
  expect(steps).toEqual([1, 8]);
});
