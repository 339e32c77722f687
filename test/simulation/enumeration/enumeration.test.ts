import { expect } from "bun:test";
import { long } from "../../support/marks.ts";
import { explore, play } from "./explore.ts";
import { MODELS } from "./models.ts";

const { test } = long;

// The variants with one founder run only with the long tests.
test.each(MODELS)(
  "every interleaving is safe and ends with a cluster that serves: $name",
  (each) => {
    const { counterexample, counts } = explore(each.model, each.fullDepth);
    expect(counterexample).toBeNull();
    expect(each.outcomes.filter((outcome) => !counts.has(outcome))).toEqual([]);
  },
);

test("the manual leads to a healthy cluster after the survivors of two recoveries add the same member", () => {
  const { model } = MODELS.find(({ name }) => name.endsWith("one founder, archive"))!;
  const events = ["stop m0", "recover m2", "outage", "recover without the archive on m1"];
  const origins = { "recovered twice": () => play(model, model.origins["cut off"]!(), ...events) };
  const { counterexample, counts } = explore({ ...model, origins }, 0);
  expect(counterexample).toBeNull();
  expect(counts.has("operator: resolves two histories")).toBe(true);
});
