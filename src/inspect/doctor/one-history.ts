/** Reports the members that have found, by comparing their entry chains, that their histories differ. */
import { hexId } from "../../base/hex-id.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import type { Finding } from "./finding.ts";
import { type ClusterCheck, nameOf, reporting } from "./member-check.ts";

const REMEDY =
  "Choose the side to keep. The larger side may be the one that lost writes, so compare them with " +
  "`cairn ctl get --consistency=s`. Stop all members of the other side, recover the quorum if the rest have " +
  "none, and replace the stopped members with empty ones. See docs/guides/corruption.md#two-histories.";

export const oneHistory: ClusterCheck = {
  name: "divergence",
  question: "Have all members applied the same entries?",
  look: (facts) => {
    const witnesses = reporting(facts).filter(({ report }) => report.divergedIds.length > 0);
    // The members of one side name the same peers, and both sides describe the same pair.
    const sides = Map.groupBy(witnesses, ({ report }) => listOf(report.divergedIds, facts));
    const pairs = [...sides].map(([others, side]) => {
      const ids = side.map(({ id }) => id);
      return [listOf(ids, facts), others].sort().join(" and another on ");
    });
    return [...new Set(pairs)].map(
      (pair): Finding => ({
        severity: "fault",
        what: `The members have diverged: there is one history on ${pair}.`,
        remedy: REMEDY,
      }),
    );
  },
};

function listOf(ids: readonly bigint[], { members }: ClusterFacts): string {
  const names = ids.map((id) => {
    const member = members.find((each) => each.id === id);
    return member === undefined ? hexId(id) : nameOf(member);
  });
  return names.sort().join(", ");
}
