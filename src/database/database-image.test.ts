import { expect, spyOn, test } from "bun:test";
import { budget, runSteps } from "../base/budget.ts";
import { utf8, utf8Text } from "../base/bytes.ts";
import { TreeDamage } from "../bbolt/index.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { watchOpenFiles } from "../io/testing/open-files.ts";
import { Database } from "./database.ts";
import { DatabaseDamage, isCorruption } from "./database-damage.ts";
import { DatabaseImage, findCorruption } from "./database-image.ts";
import { revisionKeyMain } from "./revision-key.ts";
import { openTestDatabase } from "./testing/open-test-database.ts";
import { withoutAlarms } from "./testing/without-alarms.ts";

const LABEL = new Uint8Array(16).fill(5);

function storedDatabase() {
  const disk = new FaultDisk();
  const openFiles = watchOpenFiles(disk);
  const database = openTestDatabase(disk);
  for (const main of [2, 3, 4])
    database.appendRevision(main, 0, false, Buffer.alloc(3700, `row ${main}`));
  for (const name of ["b", "a"]) database.put("members", utf8(name), utf8("1"));
  database.setApplied(7, 3);
  database.setLabel(LABEL);
  database.commitNow();
  database.close();
  return { disk, openFiles };
}

test("an image shows the state of a file without changing it", () => {
  const { disk, openFiles } = storedDatabase();
  const { operationCount } = disk;
  const image = DatabaseImage.open(disk, "db");
  expect(image).toMatchObject({ appliedIndex: 7, appliedTerm: 3, label: LABEL });
  const seen = [];
  image.forEach("members", (key, value) => {
    seen.push(utf8Text(key) + utf8Text(value));
  });
  image.observeRows((key) => seen.push(revisionKeyMain(key)));
  while (!image.checkStep());
  image.close();
  expect([seen, image.problems]).toEqual([["a1", "b1", 2, 3, 4], []]);
  expect([runSteps(findCorruption(disk, "db")), openFiles(), disk.operationCount]).toEqual([
    null,
    [],
    operationCount,
  ]);
});

test.each([
  [/no such file/, (disk) => disk.remove("db")],
  [/there is no bucket alarm/, withoutAlarms],
  [
    /^db: page \d+: does not match its checksum/,
    (disk) => disk.rot("db", Buffer.from(disk.contents("db")).indexOf("row 4"), 1),
  ],
])("a check returns %p and closes the file", (expected, corrupt) => {
  const { disk, openFiles } = storedDatabase();
  corrupt(disk);
  using _spent = spyOn(budget, "isSpent").mockReturnValue(true);
  expect([runSteps(findCorruption(disk, "db")), openFiles()]).toEqual([
    expect.stringMatching(expected),
    [],
  ]);
});

test("a programming error is not taken for corruption", () => {
  expect(() => DatabaseImage.open({}, "db")).toThrow(TypeError);
  const errors = [new TypeError(), new DatabaseDamage("db", ""), new TreeDamage("db", 2, "")];
  expect(errors.map((error) => isCorruption(error))).toEqual([false, true, true]);
});

test("a missing bucket is created once, unless the database is read-only", () => {
  const { disk } = storedDatabase();
  withoutAlarms(disk);
  const readOnly = Database.open({ file: disk.open("db"), pageCacheBytes: 0, readOnly: true });
  expect(() => readOnly.openSnapshot().get("alarm", LABEL)).toThrow("it has no bucket alarm");
  const [first, second] = [0, 1].map(() => openTestDatabase(disk).openSnapshot());
  expect(first.get("alarm", LABEL)).toBeUndefined();
  expect(second.transaction.transactionId).toBe(first.transaction.transactionId);
});

test("a check needs no write access, pauses after each page, and ends at the first corruption", () => {
  const { disk } = storedDatabase();
  const open = spyOn(disk, "open");
  using _spent = spyOn(budget, "isSpent").mockReturnValue(true);
  const pauses = () => [...findCorruption(disk, "db")].length;
  expect([pauses(), open.mock.calls]).toEqual([5, [["db", { readOnly: true }]]]);
  disk.rot("db", Buffer.from(disk.contents("db")).indexOf("row 2"), 1);
  expect(pauses()).toBe(2);
});
