export { runSteps, type Steps } from "../base/budget.ts";

/** Records read in one step. */
export const PAGE_COUNT = 500;
