import { expect, test } from "bun:test";
import { encodeCbor } from "../base/cbor.ts";
import { ENTRY_MEMORY_BYTES } from "../base/entry-kind.ts";
import { NewerFormat } from "../base/newer-format.ts";
import { OWN_RELEASE } from "../base/releases.ts";
import {
  KIND_ENTRY,
  KIND_HARD_STATE,
  KIND_METADATA,
  KIND_MINIMUM_RELEASE,
  KIND_SEGMENT_START,
  KIND_SNAPSHOT_MARK,
} from "./format.ts";
import { Replay } from "./replay.ts";

/** The payload is given as a value, or as the hexadecimal digits of its bytes. */
const record = (kind, index, term, payload) => ({
  kind,
  index,
  term,
  bytes: typeof payload === "string" ? Uint8Array.fromHex(payload) : encodeCbor(payload),
});
const start = (index = 0, term = 0, payload = [1, 4096]) =>
  record(KIND_SEGMENT_START, index, term, payload);
const owner = (...ids) => record(KIND_METADATA, 0, 0, ids);
const entry = (index, term = 1, kind = 0) => record(KIND_ENTRY, index, term, `820${kind}4107`);
const commit = (index, payload = [5n]) => record(KIND_HARD_STATE, index, 1, payload);
const mark = (index) => record(KIND_SNAPSHOT_MARK, index, 1, []);
const received = (index, term) => record(KIND_SNAPSHOT_MARK, index, term, [true]);
const release = (...payload) => record(KIND_MINIMUM_RELEASE, 0, 0, payload);

/** Returns the first problem of the records, or null. */
function feed(replay, records) {
  for (const { bytes, ...header } of records) {
    const problem = replay.sink(Uint8Array.of(0, ...bytes), {
      ...header,
      payloadStart: 1,
      payloadEnd: 1 + bytes.length,
    });
    if (problem !== null) return problem;
  }
  return null;
}

const text = (entries) => entries.map(({ index, term }) => `${index}:${term}`).join(" ");
const BAD_ENTRIES = [
  "8200",
  "830040",
  "821840",
  "82003f",
  "82005b00000000",
  "820058",
  "820041",
  "82004007",
  "8200580207",
];

test.each([
  ...BAD_ENTRIES.map((payload) => ["cannot decode entry 2", record(KIND_ENTRY, 2, 1, payload)]),
  ["entry 0 follows entry 1", entry(0)],
  ["entry 3 follows entry 1", entry(3)],
  ...[[], ["5"], [5n, 6n], "6161", "81"].map((payload) => [
    "cannot decode a hard state record",
    commit(1, payload),
  ]),
  ["mark 2 beyond 1", mark(2)],
  [null, mark(1)],
  ...[[2], ["1", 8], [1, "8"], Array(9).fill(1)].map((payload) => [
    "cannot decode a segment start record",
    start(1, 1, payload),
  ]),
  [null, start(1, 1, Array(8).fill(1))],
  ["the segment starts after entry 2, but the preceding log ends at entry 1", start(2, 1)],
  ["the segment starts after entry 1, but the preceding log ends at entry 1", start(1, 2)],
  ...[owner(5n), owner("5", 6n), owner(5n, "6")].map((each) => [
    "cannot decode a metadata record",
    each,
  ]),
  ...[owner(4n, 6n), owner(5n, 7n)].map((each) => ["the metadata belongs to another member", each]),
  ...[release(1), release("1", "1"), release(1, 1)].map((each) => [
    "cannot decode a minimum release record",
    each,
  ]),
  [null, release(OWN_RELEASE.newestCommand, "1.0.0")],
])("a record after entry 1 has the problem %p", (problem, last) => {
  expect(feed(new Replay(0), [start(), owner(5n, 6n), entry(1), last])).toBe(problem);
});

test.each([
  [
    new NewerFormat("the write-ahead log", "9.0.0"),
    release(OWN_RELEASE.newestCommand + 1, "9.0.0"),
  ],
  [new NewerFormat("the write-ahead log, whose format has version 2,"), start(0, 0, [2, 8, 9])],
])("a record of a newer release is no corruption (case %#)", (error, newer) => {
  expect(() => feed(new Replay(0), [newer])).toThrow(error);
});

test.each([
  ["2:-1", [start(), entry(1)]],
  ["2:4", [start(2, 4)]],
  ["3:4 4:5", [start(3, 4), entry(4, 5)]],
  ["2:-1", [start(1, 4)]],
  ["2:3", [start(2, 1), entry(3), entry(2, 3)]],
  ["2:-1", [start(2, 1), entry(3), entry(1, 3)]],
  ["2:1 3:2", [start(2, 1), entry(3), entry(4), entry(3, 2)]],
  ["2:-1", [start(2, 1), entry(3), received(1, 5)]],
  ["2:5", [start(2, 1), entry(3), received(2, 5)]],
  ["9:5 10:6", [start(2, 1), entry(3), received(9, 5), start(9, 5), entry(10, 6)]],
])(
  "read after index 2, the previous entry and the entries are %s (case %#)",
  (expected, records) => {
    const replay = new Replay(2);
    expect([feed(replay, records), text([replay.previous, ...replay.entries])]).toEqual([
      null,
      expected,
    ]);
  },
);

test("a whole log needs metadata, and a database that has its received snapshot", () => {
  const replay = new Replay(4);
  const problems = [commit(4), owner(5n, 6n), received(5, 1)].map(
    (each) => feed(replay, [each]) ?? replay.problem(),
  );
  expect(problems).toEqual([
    "no metadata record",
    null,
    expect.stringMatching(
      /at index 5, but the database ends at index 4: restore this member, or remove it/,
    ),
  ]);
});

test.each([
  ["all", "1:1 2:2 3:2", [7]],
  ["terms", "1:1 2:2 3:2", []],
  ["membership", "1:1 3:2", [7]],
])("a replay that keeps %s has the entries %s", (kept, expected, data) => {
  const replay = new Replay(0, 0, kept);
  feed(replay, [
    start(),
    entry(1, 1, 1),
    entry(2, 1, 1),
    entry(3, 1, 1),
    entry(2, 2),
    entry(3, 2, 1),
  ]);
  expect([text(replay.entries), [...replay.entries[0].data]]).toEqual([expected, data]);
});

test("above its memory limit, a replay keeps only the terms of committed entries", () => {
  const replay = new Replay(0, 1, "all", 3 * (1 + ENTRY_MEMORY_BYTES));
  const after = (...records) =>
    feed(replay, records) ??
    [[replay.previous], replay.unloaded?.termEnds ?? [], replay.entries].map(text);
  expect(after(start(), entry(1), entry(2, 2), entry(3, 2, 1), commit(3))).toEqual([
    "0:0",
    "",
    "1:1 2:2 3:2",
  ]);
  expect(after(entry(4, 3), entry(5, 3), commit(4))).toEqual(["1:1", "3:2 4:3", "5:3"]);
  expect(after(entry(6, 3), entry(7, 3), commit(6))).toEqual(["1:1", "3:2 4:3", "5:3 6:3 7:3"]);
  expect(after(entry(8, 4), commit(7))).toEqual(["1:1", "3:2 7:3", "8:4"]);
  expect(replay.unloaded.membershipThrough).toBe(3);
  expect(after(entry(7, 5))).toBe("entry 7 replaces a committed entry");
  expect(after(received(20, 6))).toEqual(["20:6", "", ""]);
});

test("a replay notices if entries are missing from its list", () => {
  const replay = new Replay(0);
  feed(replay, [start(), entry(1), entry(2), entry(3)]);
  replay.entries.length = 1;
  expect(feed(replay, [entry(4)])).toBe("entries 2 to 3 are missing");
});

test("an entry may have any kind that fits into one byte of CBOR", () => {
  const replay = new Replay(0);
  expect([
    feed(replay, [start(), record(KIND_ENTRY, 1, 1, "821740")]),
    replay.entries[0].kind,
  ]).toEqual([null, 23]);
});
