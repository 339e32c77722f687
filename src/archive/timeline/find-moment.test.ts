import { expect, test } from "bun:test";
import { runSteps } from "../../base/budget.ts";
import { BEFORE_ENTRIES } from "../format/log-object.ts";
import { baseName, logName, mergedName, parseListing } from "../format/names.ts";
import { beginningOf } from "./find-moment.ts";

const NAME = "0000000000000001-0001";
const TIMELINE = {
  clusterId: 1n,
  wallMs: 1000,
  parent: "",
  start: BEFORE_ENTRIES,
  replay: { leaseTtlSecondsMin: 2, previousEtcdVersion: 0 },
  isComplete: false,
};

function beginsWhole(...names: string[]): boolean {
  const listing = runSteps(parseListing(names.map((name) => ({ name, bytes: 1 }))));
  return beginningOf(TIMELINE, listing) !== null;
}

test("moments before the first base can be restored while the log begins with the first entry", () => {
  const base = baseName(NAME, 40);
  expect(beginsWhole(base, logName(NAME, 1), logName(NAME, 2))).toBe(true);
  expect(beginsWhole(base, mergedName(NAME, 1, 9), logName(NAME, 10))).toBe(true);
  expect(beginsWhole(base, logName(NAME, 2), logName(NAME, 3))).toBe(false);
  // An instance that took over right at the beginning stays for good.
  expect(beginsWhole(base, logName(NAME, 1), logName(NAME, 9))).toBe(false);
});
