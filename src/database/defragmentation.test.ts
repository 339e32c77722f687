import { expect, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { withBudget } from "../io/testing/with-budget.ts";
import { Defragmentation } from "./defragmentation.ts";

/** Returns the results of all steps, for a file of 1000 pages whose passes take two steps each. */
function stepsOf({ gains = [], releases = 0, hasManyChangedPages = false }) {
  let [pages, commits] = [1000, 0];
  const tree = {
    cursor: () => ({ first: () => false }),
    moveFrom(firstPageId, from) {
      expect(firstPageId).toBe(100 + 64);
      if (from === null) return utf8("half");
      pages -= gains.shift() ?? 0;
      return null;
    },
  };
  const defragmentation = new Defragmentation({
    pageBytes: 4096,
    sizeBytes: () => pages * 4096,
    inUseBytes: () => 100 * 4096,
    isSpilling: () => false,
    hasManyChangedPages: () => hasManyChangedPages,
    hasPagesToRelease: () => releases-- > 0,
    writer: () => ({ tree }),
    commitAlways(done) {
      commits++;
      done();
    },
  });
  const results = [];
  while (results.at(-1) !== "done") results.push(withBudget(0, () => defragmentation.step()));
  expect(defragmentation.step()).toBe("done");
  return { results, commits };
}

test("a pass commits its moves, and three more times to shorten the file", () => {
  expect(stepsOf({})).toEqual({
    results: ["more", "waiting", "waiting", "waiting", "done"],
    commits: 4,
  });
});

test("a pass also commits whenever it has changed many pages, or more can be released", () => {
  expect(
    [{ hasManyChangedPages: true }, { releases: 2 }].map((each) => stepsOf(each).commits),
  ).toEqual([5, 6]);
});

test("passes are repeated until one gains less than a fiftieth", () => {
  expect([[19], [20], [500, 10, 9]].map((gains) => stepsOf({ gains }).commits / 4)).toEqual([
    1, 2, 3,
  ]);
});
