import { budget } from "../../base/budget.ts";

/** Runs one step with this many units of the work budget. With 0, a step handles a single item. */
export function withBudget<Result>(units: number, step: () => Result): Result {
  budget.renew(units);
  return step();
}

/** Calls `step` until it returns true, and returns the most units that one call spent. */
export function longestStep(step: () => boolean): number {
  let longest = 0;
  for (let isDone = false; !isDone; ) {
    const before = budget.total;
    budget.renew();
    isDone = step();
    longest = Math.max(longest, budget.total - before);
  }
  return longest;
}
