import { expect, test } from "bun:test";
import { latenciesOf, paddedTailSeconds } from "./latencies.ts";

test("a few slow round trips at the start say nothing about the network", () => {
  const tripOf = (count) =>
    latenciesOf(undefined, [{ bounds: [0.1, 0.2], counts: [0, count, 0] }]).roundTripSeconds;
  expect(tripOf(3)).toBeUndefined();
  expect(tripOf(100)).toBe(0.1);
});

test.each([
  [59, 1, false],
  [0, 10, false],
  [40, 20, true],
  [100_000, 20, false],
])("%d fast and %d slow syncs have a slow tail: %p", (fast, slow, isSlow) => {
  const syncs = { bounds: [0.001, 0.5, 1], counts: Float64Array.of(fast, 0, slow, 0) };
  expect(paddedTailSeconds(syncs) > 0.1).toBe(isSlow);
});
