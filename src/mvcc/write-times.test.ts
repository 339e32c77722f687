import { expect, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { decodeCbor } from "../base/cbor.ts";
import { uint64Bytes } from "../database/index.ts";
import { openTestDatabase } from "../database/testing/open-test-database.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { WriteTimes } from "./write-times.ts";

const NONE = -1;

function setup() {
  const times = new WriteTimes(openTestDatabase(new FaultDisk()));
  const at = (second: number, revision: number, compactRevision = NONE) =>
    times.revisionAt(second, { revision, compactRevision });
  return { times, at };
}

test("a second stands for the state at its beginning", () => {
  const { times, at } = setup();
  expect(at(50, 1)).toEqual({ knownFrom: 0 });
  times.note(100, 1, NONE);
  times.note(105, 4, NONE);
  // Nothing but a lease was written in between.
  times.note(107, 4, NONE);
  expect([1, 2, 4, 5].map((revision) => times.secondOf(revision))).toEqual([0, 100, 100, 107]);
  expect([50, 100, 101, 107, 108].map((second) => at(second, 9))).toEqual([1, 1, 4, 4, 9]);
});

test("a clock that is set back counts from then on", () => {
  const { times, at } = setup();
  times.note(100, 1, NONE);
  times.note(3700, 4, NONE);
  times.note(3701, 6, NONE);
  times.note(110, 8, NONE);
  expect([4, 5, 9].map((revision) => times.secondOf(revision))).toEqual([100, 110, 110]);
  expect([105, 111].map((second) => at(second, 9))).toEqual([4, 9]);
});

test("writes of a release that makes no marks have no time", () => {
  const { times, at } = setup();
  times.noteLeader(1, 1, 0);
  times.note(100, 1, NONE);
  times.noteLeader(3, 2, 1);
  times.note(110, 3, NONE);
  // An older member leads.
  times.noteLeader(5, 3, 2);
  expect([105, 111].map((second) => at(second, 7))).toEqual([3, { knownFrom: 0 }]);
  times.noteLeader(7, 4, 3);
  times.note(200, 7, NONE);
  expect([4, 6, 8].map((revision) => times.secondOf(revision))).toEqual([110, 0, 200]);
  expect([150, 200, 201].map((second) => at(second, 9))).toEqual([{ knownFrom: 200 }, 7, 9]);
  // This member itself was of an older release in term 5.
  times.noteLeader(12, 6, 5);
  times.note(300, 12, NONE);
  expect([7, 9, 13].map((revision) => times.secondOf(revision))).toEqual([0, 0, 300]);
  expect([111, 250, 300].map((second) => at(second, 13))).toEqual([
    { knownFrom: 300 },
    { knownFrom: 300 },
    12,
  ]);
});

test("a restored store knows the state between its last write and the restore", () => {
  const { times, at } = setup();
  times.noteLeader(1, 7, 0);
  times.note(100, 1, NONE);
  times.noteLeader(5, 2, 1);
  times.note(900, 5, NONE);
  expect([500, 901].map((second) => at(second, 6))).toEqual([5, 6]);
});

test("marks go with the compaction", () => {
  const { times, at } = setup();
  const seconds = 2_000;
  for (let second = 1; second <= seconds; second++)
    times.note(second, second * 3, second * 3 - 900);
  const newest = seconds * 3 + 3;
  for (const second of [1_999, 1_850, 1_701]) {
    expect(at(second, newest, newest - 900)).toBe(second * 3);
    expect(times.secondOf(second * 3 + 1)).toBe(second);
  }
  expect(at(1_000, newest, newest - 900)).toBe("compacted");
  expect(at(1, newest, newest - 900)).toBe("compacted");
  expect(times.secondOf(3 * 500)).toBe(0);
});

/** Writes one revision in each of the seconds, beginning with revision 2. */
function writtenAt(seconds: number[]) {
  const times = new WriteTimes(openTestDatabase(new FaultDisk()));
  for (const [i, second] of seconds.entries()) {
    if (second < times.latestSecond()) times.noteStep(i + 1);
    times.note(second, i + 1, NONE);
  }
  expect(seconds.map((_, i) => times.secondOf(i + 2))).toEqual(seconds);
  const span = { revision: seconds.length + 1, compactRevision: NONE };
  return (second: number, nowSecond: number) => times.revisionAt(second, span, nowSecond);
}

test.each([
  ["was behind for a moment", [500, 520, 10, 530], 510, 540, 2],
  ["is still behind", [500, 520, 10], 510, 15, 2],
  ["was behind twice", [500, 520, 100, 10, 530], 510, 540, 2],
  ["was behind before the first write", [500, 520, 10, 530], 400, 540, { knownFrom: 521 }],
  ["was ahead earlier", [500, 9000, 520], 530, 540, 4],
  ["was ahead later", [500, 510, 9000, 520], 505, 540, 2],
  ["has passed the second twice", [500, 520, 540, 510, 535], 530, 600, { knownFrom: 541 }],
])(
  "a time is resolved only if it is unambiguous: the clock %s",
  (_, seconds, second, now, found) => {
    expect(writtenAt(seconds)(second, now)).toEqual(found);
  },
);

test("only the latest steps of the clock are searched", () => {
  const at = writtenAt(Array.from({ length: 200 }, (_, i) => 100 + 10 * i - 15 * (i % 2)));
  expect(at(150, 3000)).toEqual({ knownFrom: expect.any(Number) });
  expect(at(2070, 3000)).toBe(199);
});

function rowsOf(database) {
  const rows = [];
  database.forEach("meta", (key, value) => {
    if (Buffer.from(key).includes("cairnWriteTimes"))
      rows.push([...new Float64Array(value.slice().buffer)]);
  });
  return rows;
}

test("a row has the term and one mark for each second with writes", () => {
  const database = openTestDatabase();
  const times = new WriteTimes(database);
  times.noteLeader(1, 4, 0);
  expect(rowsOf(database)).toEqual([[4, 1, -1]]);
  for (const [second, revision] of [
    [100, 1],
    [100, 2],
    [101, 3],
    [102, 3],
  ])
    times.note(second, revision, NONE);
  times.noteLeader(5, 6, 4);
  expect(rowsOf(database)).toEqual([[6, 1, 100, 3, 102, 5, -102]]);
  for (const revision of [5, 5, 7]) times.noteStep(revision);
  expect(decodeCbor(database.get("meta", utf8("cairnClockSteps")))).toEqual([5, 7]);
  for (const second of [90, 91]) times.note(second, 7, NONE);
  expect(rowsOf(database)).toEqual([[6, 1, 100, 3, 102, 5, -102, 7, 91]]);
});

test.each([
  [128, false, [128, 3]],
  [129, false, [3]],
  [129, true, [128, 3]],
])(
  "after a compaction at %i (keeping its times: %p), the rows have %j marks",
  (compactRevision, keeps, counts) => {
    const database = openTestDatabase();
    const times = new WriteTimes(database, keeps);
    for (let revision = 1; revision <= 131; revision++)
      times.note(1000 + revision, revision, revision < 131 ? NONE : compactRevision);
    expect(rowsOf(database).map((row) => (row.length - 1) / 2)).toEqual(counts);
    times.note(5, 132, NONE);
    expect(rowsOf(database)).toEqual([[0, counts.length === 2 ? 1 : 129, 5]]);
  },
);

test.each([
  [99, NONE, { knownFrom: 100 }],
  [99, 5, "compacted"],
  [100, 5, 5],
  [100, 6, "compacted"],
  [101, 8, 8],
])(
  "if times begin at second 100 after revision 5, second %i with a compaction at %i gives %j",
  (second, compactRevision, found) => {
    const { times, at } = setup();
    times.note(100, 5, NONE);
    expect(at(second, 8, compactRevision)).toEqual(found);
  },
);

test.each([
  [[4, 6, 8, 5, 7, 9], 20, "111125?367"],
  [[4, 8, 2, 3], 5, "1145??2255"],
  [[4, 6, 4, 6], 7, "1111??5555"],
  [[7, 9, 4, 8, 2, 6], 7, "1166????27"],
])(
  "after writes at %j, at second %i, the first ten seconds have the revisions %s",
  (seconds, now, expected) => {
    const at = writtenAt(seconds);
    const found = Array.from({ length: 10 }, (_, i) => at(i + 1, now));
    expect(found.map((each) => (each.knownFrom ? "?" : each)).join("")).toBe(expected);
  },
);

test("an ambiguous second names the time from which all earlier runs have ended", () => {
  expect(writtenAt([4, 7, 3, 9, 2, 6])(5, 20)).toEqual({ knownFrom: 10 });
});

test("one mark drops at most 16 compacted rows", () => {
  const database = openTestDatabase();
  for (let revision = 1; revision <= 20; revision++) {
    const row = new Uint8Array(Float64Array.of(1, revision, revision).buffer);
    database.put("meta", Buffer.concat([utf8("cairnWriteTimes"), uint64Bytes(revision)]), row);
  }
  new WriteTimes(database).note(30, 30, 30);
  expect(rowsOf(database)).toHaveLength(4);
});

test("a step before the first mark changes nothing, and the state at a step can be found", () => {
  const { times, at } = setup();
  times.noteStep(1);
  times.note(100, 1, NONE);
  times.noteStep(3);
  times.note(90, 3, NONE);
  times.note(110, 3, NONE);
  expect([50, 105, 111].map((second) => at(second, 5))).toEqual([1, 3, 5]);
});

test.each([3, 5])(
  "a step at revision %i does not affect times that begin after revision 5",
  (revision) => {
    const { times, at } = setup();
    times.noteStep(revision);
    times.note(100, 5, NONE);
    expect([0, 99, 100, 101].map((second) => at(second, 8))).toEqual([
      { knownFrom: 100 },
      { knownFrom: 100 },
      5,
      8,
    ]);
  },
);
