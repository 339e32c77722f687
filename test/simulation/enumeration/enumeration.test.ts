import { expect, test } from "bun:test";
import { hasLongTests } from "../../support/long-test.ts";
import { explore } from "./explore.ts";
import { MODELS } from "./models.ts";

test.each(MODELS)(
  "every interleaving is safe and ends with a cluster that serves: $name",
  (each) => {
    const { counterexample, counts } = explore(
      each.model,
      hasLongTests ? each.fullDepth : each.depth,
    );
    expect(counterexample).toBeNull();
    expect(each.outcomes.filter((outcome) => !counts.has(outcome))).toEqual([]);
  },
);
