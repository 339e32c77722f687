import { expect, test } from "bun:test";
import { QuorumPace } from "./quorum-pace.ts";

/** Commits one entry after each of the delays, and returns the tolerance after each. */
function tolerances(delays, reportTick = Infinity) {
  let [last, commit, tick] = [0, 0, 0];
  const pace = new QuorumPace({
    electionTimeoutTicks: 10,
    lastIndex: () => last,
    commitIndex: () => commit,
    isAppliedByPeer: () => tick >= reportTick,
  });
  return delays.map((delay) => {
    last++;
    for (tick = 0; tick < delay; tick++) pace.tick();
    commit++;
    pace.tick();
    return pace.toleranceTicks;
  });
}

test("the tolerance rises at once up to a limit, and falls with each fast commit", () => {
  expect(tolerances([0, 8, 500, 0, 0])).toEqual([0, 40, 100, 50, 25]);
});

test("a commit that only this member learns of late does not count", () => {
  expect(tolerances([50], 10)).toEqual([0]);
});

test("neither an idle log nor a replaced entry changes the tolerance", () => {
  let [last, commit] = [1, 0];
  const pace = new QuorumPace({
    electionTimeoutTicks: 10,
    lastIndex: () => last,
    commitIndex: () => commit,
    isAppliedByPeer: () => false,
  });
  const after = (indexes) => {
    [last, commit] = indexes;
    pace.tick();
    return pace.toleranceTicks;
  };
  expect(
    [
      [1, 0],
      [1, 1],
      [1, 1],
      [3, 1],
      [3, 1],
      [2, 1],
    ].map(after),
  ).toEqual([5, 5, 5, 5, 10, 5]);
});
