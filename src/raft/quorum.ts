/**
 * Counts majorities: who won a vote, and which value a majority has reached. The second gives a
 * leader the commit index (thesis 3.6.2), the confirmed read round (6.4), and the start of its
 * lease (6.4.1).
 */
import { majorityOf } from "../base/majority.ts";

export type VoteResult = "won" | "lost" | "pending";

/**
 * Returns the result of a vote, in which only answers of `voters` count. Without voters nobody
 * wins.
 */
export function voteResult(
  voters: readonly bigint[],
  answers: ReadonlyMap<bigint, boolean>,
): VoteResult {
  let granted = 0;
  let missing = 0;
  for (const voter of voters) {
    const answer = answers.get(voter);
    if (answer === undefined) missing++;
    else if (answer) granted++;
  }
  const needed = majorityOf(voters.length);
  if (granted >= needed) return "won";
  return granted + missing >= needed ? "pending" : "lost";
}

/**
 * Returns the highest value that a majority of the first `count` values has reached, or 0. Sorts
 * `values` in place, by insertion, because they are a handful.
 */
export function majorityValue(values: Float64Array, count: number): number {
  for (let i = 1; i < count; i++) {
    const value = values[i]!;
    let at = i;
    while (at > 0 && values[at - 1]! > value) {
      values[at] = values[at - 1]!;
      at--;
    }
    values[at] = value;
  }
  return count === 0 ? 0 : values[count - majorityOf(count)]!;
}
