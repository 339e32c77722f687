import { expect, test } from "bun:test";
import { hasLongTests } from "../../support/long-test.ts";
import { explore } from "./explore.ts";
import { MODELS } from "./models.ts";

test.each(MODELS)("every interleaving leads to an allowed start: $name", (each) => {
  const { counterexample, counts } = explore(
    each.model,
    hasLongTests ? each.fullDepth : each.depth,
  );
  expect(counterexample).toBeNull();
  for (const kind of ["found", "join", "restart", "restore", "reject"]) {
    expect(counts.get(`plan: ${kind}`)).toBeGreaterThan(0);
  }
});
