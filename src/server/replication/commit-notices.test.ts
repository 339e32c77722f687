import { expect, mock, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { CommitNotices } from "./commit-notices.ts";

function setup(fields = {}) {
  const clock = new SimClock();
  const raft = {
    role: "leader",
    commit: 0,
    isAlone: () => false,
    tellAcknowledgedCommits: () => true,
    tellCommits: mock(() => false),
    ...fields,
  };
  const wake = mock();
  const notices = new CommitNotices(clock, raft, wake);
  const commitAfter = (ms) => {
    clock.stand(ms);
    raft.commit++;
    return notices.update();
  };
  return { clock, raft, wake, notices, commitAfter };
}

test("commits are told at once if they are 3 ms apart, and otherwise share one timer", () => {
  const { clock, notices, commitAfter } = setup();
  expect([0, 3, 2.5, 0].map(commitAfter)).toEqual([true, true, false, false]);
  expect(clock.pendingCount).toBe(1);
  notices.stop();
  expect(clock.pendingCount).toBe(0);
});

test.each([
  [false, [0, 0], 0],
  [true, [0, 0], 1],
  [false, [0, 0, 3], 1],
])(
  "the timer fires once, and wakes the loop only to send something (case %#)",
  (isSent, gapsMs, wakes) => {
    const { clock, raft, wake, commitAfter } = setup({ tellCommits: mock(() => isSent) });
    for (const ms of gapsMs) commitAfter(ms);
    clock.advance(10);
    expect([raft.tellCommits.mock.calls, wake.mock.calls.length]).toEqual([[[2]], wakes]);
  },
);

test("followers and lone leaders have nobody to tell", () => {
  for (const fields of [{ role: "follower" }, { isAlone: () => true }]) {
    const { clock, commitAfter } = setup(fields);
    expect([commitAfter(0), commitAfter(0), clock.pendingCount]).toEqual([false, false, 0]);
  }
});
