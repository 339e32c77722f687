import { expect, test } from "bun:test";
import { Inflights } from "./inflights.ts";
import { Progress } from "./progress.ts";

/** Returns the progress of a follower that has entry 5 and was sent entries 6 to 8, or a snapshot at 20. */
function progressIn(state) {
  const progress = new Progress(6, new Inflights(9, 999), true);
  progress.accepted(5, 1);
  progress.appendSent(3, 30, 8);
  if (state === "probe") progress.unreachable();
  if (state === "snapshot") progress.snapshotSent(20);
  return progress;
}

const none = () => {};

test.each([
  ["replicate", "nothing", none, [5, 8], [5, 8]],
  ["probe", "nothing", none, [5], []],
  ["snapshot", "nothing", none, [], []],
  [
    "snapshot",
    "a transfer",
    (progress) => progress.snapshotIndexReported(30),
    [5, 30, 30],
    [5, 30, 30],
  ],
  ["probe", "a late transfer", (progress) => progress.snapshotIndexReported(30), [5], []],
  ["probe", "a repair", (progress) => progress.repairReported(30), [5, 30, 30], [5, 30, 30]],
  ["replicate", "a repair", (progress) => progress.repairReported(30), [5, 8], [5, 8]],
  ["snapshot", "a repair", (progress) => progress.repairReported(30), [], []],
  [
    "probe",
    "a repair and a snapshot",
    (progress) => {
      progress.repairReported(30);
      progress.snapshotSent(40);
    },
    [],
    [],
  ],
])(
  "in state %s after %s, a follower keeps only log that it can use",
  (state, _, report, ifResponding, ifSilent) => {
    const progress = progressIn(state);
    report(progress);
    const needed = (isResponding) =>
      [6, 9, 10].map((first) => progress.neededAfter(first, isResponding)).filter(Number.isFinite);
    expect([needed(true), needed(false)]).toEqual([ifResponding, ifSilent]);
  },
);

test("a failed transfer releases the log, and a later probe does not start at its snapshot", () => {
  const progress = progressIn("snapshot");
  for (const index of [30, 0]) progress.snapshotIndexReported(index);
  expect([progress.next, progress.neededAfter(1, true)]).toEqual([31, Infinity]);
  progress.accepted(10, 11);
  progress.unreachable();
  expect([progress.state, progress.next]).toEqual(["probe", 11]);
});

test.each([
  ["probe", 4, false, "probe", 6],
  ["probe", 5, true, "replicate", 6],
  ["replicate", 5, false, "replicate", 9],
  ["replicate", 12, true, "replicate", 13],
])("in state %s, an acknowledgment of %d is news: %p", (before, index, isNews, state, next) => {
  const progress = progressIn(before);
  expect([progress.accepted(index, 15), progress.state, progress.next]).toEqual([
    isNews,
    state,
    next,
  ]);
});

test("an empty probe does not pause, and a rejection never goes back beyond the match", () => {
  const progress = progressIn("probe");
  progress.appendSent(0, 0, 8);
  expect([progress.isPaused(), progress.rejected(5, 1), progress.next]).toEqual([false, true, 6]);
});

test.each([
  ["a broken connection", none],
  [
    "a rejection",
    (progress) => {
      progress.appendSent(1, 1, 8);
      progress.rejected(5, 5);
    },
  ],
])("after %s, the commit index is sent again as far as the follower can use it", (_, fail) => {
  const progress = progressIn("probe");
  fail(progress);
  expect(progress.wantsCommit(8)).toBe(false);
  progress.accepted(6, 1);
  expect([5, 6].map((commit) => progress.wantsCommit(commit))).toEqual([false, true]);
});

test("the window counts messages and bytes while it wraps around, grows and is cleared", () => {
  const window = new Inflights(40, 1e6);
  let model = [];
  for (let index = 1; index <= 150; index++) {
    window.add(index, index);
    model.push(index);
    if (index % 3 === 0) window.freeThrough(model.shift());
    expect([window.count, window.bytes, window.isFull()]).toEqual([
      model.length,
      model.reduce((sum, bytes) => sum + bytes, 0),
      model.length === 40,
    ]);
    if (model.length < 40) continue;
    window.clear();
    model = [];
  }
});
