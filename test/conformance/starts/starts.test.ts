// Repeats a sample of the table in recorded.json, and checks the table's column for this checkout against its controls.
import { expect, test } from "bun:test";
import { cairnCommand } from "../../support/cairn-command.ts";
import { long } from "../../support/marks.ts";
import { until } from "../../support/until.ts";
import { CELLS, DIMENSIONS } from "./cells.ts";
import recorded from "./recorded.json";
import { Site } from "./site.ts";

const SAMPLE = [
  "grown empty itself new unforced returning",
  "grown restored-alone all new unforced returning",
  "founded restored-with-peers stale new unforced healthy",
  "recovered intact itself new forced gone",
];

/** The documented rules by which m0 may behave differently from the controls. */
const DIFFERENCES = {
  "a first member without its data exits":
    /^grown (empty|old-copy) itself .* (healthy|returning)|^grown old-copy all/,
  "a member that has lost its log does not vote again": /empty all (existing|.* returning)/,
  "a restored member exits beside the quorum of its former peers": /^grown restored-alone/,
  "a restored member does not start if a former peer knows it":
    /restored-alone all new unforced healthy/,
  "a forgotten --force-new-cluster is refused": /^recovered .* forced/,
};

const withoutDoctor = (step) => step.replace(/; doctor.*/, "");

test("the cells cover every pair of values", () => {
  const values = Object.values(DIMENSIONS);
  const pairs = values.flatMap((ones, at) =>
    ones.flatMap((one) =>
      values
        .slice(at + 1)
        .flat()
        .map((other) => [one, other]),
    ),
  );
  const isCovered = (pair) =>
    CELLS.some((cell) => pair.every((each) => cell.split(" ").includes(each)));
  expect(pairs.filter((pair) => !isCovered(pair))).toEqual([]);
});

test("the recorded starts differ from etcd's exactly where a documented rule applies", () => {
  const differs = (cell) =>
    !Bun.deepEquals(recorded[cell].cairn.map(withoutDoctor), recorded[cell]["etcd-3.5.30"]);
  const hasRule = (cell) => Object.values(DIFFERENCES).some((pattern) => pattern.test(cell));
  expect(CELLS.filter(differs)).toEqual(CELLS.filter(hasRule));
});

test("no cell serves two histories where etcd serves one", () => {
  const isSplit = (step) => new Set(step.match(/serves[^,;]*/g)).size > 1;
  const isWorse = (cell) =>
    recorded[cell].cairn.some(
      (step, at) => isSplit(step) && !isSplit(recorded[cell]["etcd-3.5.30"][at]),
    );
  expect(CELLS.filter(isWorse)).toEqual([]);
});

long.test.each(SAMPLE)("m0 starts as recorded: %s", async (cell) => {
  const site = await Site.create(cairnCommand);
  const steps = recorded[cell].cairn.map(withoutDoctor);
  try {
    await site.run(cell, async (step) => {
      const expected = steps.shift();
      let observed = "";
      await until(async () => {
        observed = `${step}: ${await site.observe()}`;
        return observed === expected;
      }).finally(() => expect(observed).toBe(expected));
    });
  } finally {
    await site.remove();
  }
});
