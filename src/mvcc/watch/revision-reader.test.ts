import { expect, test } from "bun:test";
import { concatBytes, latin1Text } from "../../base/bytes.ts";
import { runPaced, stepsOf, withBudget } from "../../io/testing/with-budget.ts";
import { numbered } from "../testing/test-store.ts";
import { MIB, partsOf, WatchFixture } from "../testing/watch-fixture.ts";
import { encodeEventField } from "./event-selection.ts";
import { LargeRevision } from "./large-revision.ts";
import { PinnedHistory } from "./pinned-history.ts";
import { ChunkCache, RevisionReader } from "./revision-reader.ts";

/** Surveys revision 2. Its chunks have four events, after which each record is replaced by its key. */
function survey(names, bytes = 32 * 1024) {
  const fixture = new WatchFixture();
  const { source } = fixture;
  const { events } = source.add(names, bytes);
  source.add(names[0]);
  const [history, cache] = [new PinnedHistory(source), new ChunkCache()];
  const large = new LargeRevision(history, 2);
  runPaced(
    stepsOf(() => large.survey() && large.isSurveyed),
    40,
    50,
  );
  for (const event of events) event.kv = event.key;
  const open = (...request) =>
    new RevisionReader(history, cache, large, fixture.watch(...request).watcher);
  const readsOf = (reader) => {
    source.changesRead = 0;
    partsOf(reader);
    return source.changesRead;
  };
  return { source, events, large, open, readsOf };
}

test.each([
  ["bcdefghijk", 0],
  ["kjihgfedcb", 0],
  ["ghijbcdeefk", 0],
  ["cbedhkfg", 0],
  ["bcdefghijk", 255],
  ["bcdefghijk", 256],
])(
  "every range gets exactly its events of the keys %s, after a prefix of %i bytes",
  (letters, length) => {
    const named = (text) => [...text].map((letter) => "p".repeat(length) + letter);
    const { events, open } = survey(named(letters));
    const bounds = named("abdefgkl");
    for (const [at, start] of bounds.entries()) {
      for (const end of ["", ...bounds.slice(at + 1)]) {
        const wanted = events.filter(
          ({ key }) => latin1Text(key) >= start && latin1Text(key) < (end || `${start}\0`),
        );
        const parts = partsOf(open(start, end));
        expect(concatBytes(parts.flatMap(({ pieces }) => pieces))).toEqual(
          concatBytes(wanted.map((event) => encodeEventField(event, null))),
        );
        for (const { pieces, byteCount } of parts)
          expect(byteCount).toBe(concatBytes(pieces).length || -1);
      }
    }
  },
);

test("a survey notes the bounds of each chunk and the runs of ascending chunks", () => {
  const long = "x".repeat(256);
  const { large, source } = survey([..."bccddfegabc", long, `${long}y`]);
  expect(
    large.chunks.map(({ lowestKey, highestKey, isSorted, run }) => [
      lowestKey,
      highestKey,
      isSorted,
      run.end,
    ]),
  ).toEqual([
    ["b", "d", true, 2],
    ["d", "g", false, 2],
    ["a", long, true, 4],
    [long, `${long}\uffff`, true, 4],
  ]);
  expect(
    [
      ["a", null],
      ["a", "b"],
      ["e", null],
      ["y", null],
    ].map(([start, end]) => large.findChunk(0, { start, end })),
  ).toEqual([2, 2, 1, -1]);
  source.compact(3);
  expect(new LargeRevision(source, 2).survey()).toBe(false);
});

test.each([
  ["one key of sorted chunks", false, ["k1200", ""], [9, 9, 9]],
  ["the first key of a chunk", false, ["k1128", ""], [2, 2, 2]],
  ["one key of unsorted chunks", true, ["k1200", ""], [128, 0, 0]],
  ["all keys", false, ["k1000", "l"], [288, 288, 0]],
  ["all unsorted keys", true, ["k1000", "l"], [288, 288, 0]],
])("successive watchers of %s read few events", (_, isReversed, range, counts) => {
  const { open, readsOf } = survey(isReversed ? numbered(288).reverse() : numbered(288), 1);
  expect(counts.map(() => readsOf(open(...range)))).toEqual(counts);
});

test("concurrent readers share their work in short steps, unless they want different events", () => {
  const { source, open } = survey(numbered(160), 1);
  const [first, second, filtered] = [open(), open(), open("a", "z", { dropPuts: true })];
  source.changesRead = 0;
  const begun = first.next();
  withBudget(5, () => begun.next());
  expect(source.changesRead).toBe(5);
  const parts = partsOf(second);
  expect([runPaced(begun).result === parts[0], source.changesRead]).toEqual([true, 160]);
  expect([parts.map(({ pieces }) => pieces.length), partsOf(filtered)]).toEqual([[1, 32], []]);
  second.rewind();
  expect(partsOf(second)).toEqual(parts);
  runPaced(open("k1100", "").next(), 3, 3);
});

test.each(["abcde", "dcbae"])("large previous values split a chunk of %s into parts", (letters) => {
  const { source, open } = survey([...letters]);
  source.previousBytes = 40_000;
  expect(
    partsOf(open("a", "z", { withPrevious: true })).map(({ eventCount }) => eventCount),
  ).toEqual([3, 1, 1]);
});

test.each([
  [2, true, false],
  [2, false, true],
  [3, false, false],
  [3, true, false],
])(
  "after a compaction at %i in any step, a reader (previous values: %p) continues: %p",
  (revision, withPrevious, continues) => {
    for (let stepCount = 0; stepCount < 3; stepCount++) {
      const { source, open } = survey([..."ab"]);
      const [reader, other] = [open("a", "z", { withPrevious }), open()];
      const steps = reader.next();
      for (let i = 0; i < stepCount; i++) withBudget(0, () => steps.next());
      source.compact(revision);
      expect([runPaced(steps).result !== "compacted", reader.hasLostOnlyPrevious]).toEqual([
        continues,
        revision === 2 && withPrevious,
      ]);
      expect(partsOf(open("a", "z", { withPrevious }))).toEqual(partsOf(other));
    }
  },
);

test("a cache that exceeds 8 MiB drops its oldest entries down to 6 MiB", () => {
  const { parts } = new ChunkCache();
  const after = (names) => {
    for (const name of names) parts.add(name, name, 2 * MIB);
    return [..."abcdef"].map((name) => parts.get(name)).join("");
  };
  expect(after("abcdd")).toBe("abcd");
  for (const name of "bb") parts.delete(name);
  expect(["e", "f"].map(after)).toEqual(["acde", "def"]);
});

test.each([
  [1022, 0],
  [1023, 32],
])("eight unsorted chunks of %i KiB cost a second watcher %i reads", (kib, count) => {
  const { events, open, readsOf } = survey([..."zbay".repeat(8)]);
  const kv = new Uint8Array((kib * 1024) / 4);
  for (const event of events) event.kv = kv;
  expect([1, 2].map(() => readsOf(open("m", "")))).toEqual([32, count]);
});

test("a survey stops at the next revision", () => {
  const { source } = new WatchFixture();
  for (const name of "abcd") source.add(name);
  const large = new LargeRevision(source, 2);
  withBudget(100, () => large.survey());
  expect([large.isSurveyed, source.changesRead]).toEqual([true, 2]);
});

test("a range reads no event after the one at its end, and none once it is compacted", () => {
  const { source, open, readsOf } = survey(numbered(9), 1);
  expect(readsOf(open("k1000", "k1003"))).toBe(4);
  const reader = open("k", "l", { withPrevious: true });
  source.compact(2);
  expect(readsOf(reader)).toBe(0);
});

test("cached parts without a wanted event are skipped in steps", () => {
  const { open } = survey(numbered(80));
  const [first, second] = [1, 2].map(() => open("k", "l", { dropPuts: true }));
  partsOf(first);
  expect(runPaced(second.next(), 2, 4)).toEqual({
    result: "end",
    units: expect.closeTo(20 * (1 + 1 / 8)),
  });
});

test("a bisection to the last key of a chunk is charged for each of its seeks", () => {
  const { source, open } = survey(numbered(127), 1);
  source.changesRead = 0;
  const { units } = runPaced(open("k1126", "").next());
  expect([source.changesRead, Math.floor(units)]).toEqual([7 + 1, 7 * 3 + 3]);
});
