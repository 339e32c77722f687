import { expect, test } from "bun:test";
import { latenciesOf } from "./latencies.ts";

test("a few slow round trips at the start say nothing about the network", () => {
  const tripOf = (count) =>
    latenciesOf(undefined, [{ bounds: [0.1, 0.2], counts: [0, count, 0] }]).roundTripSeconds;
  expect(tripOf(3)).toBeUndefined();
  expect(tripOf(100)).toBe(0.1);
});
