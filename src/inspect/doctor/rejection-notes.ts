/** Shows the callers that members have rejected lately. These are notes, because a caller may be a stranger. */
import type { ClusterFacts } from "./cluster-facts.ts";
import type { Finding } from "./finding.ts";
import { nameOf, reporting } from "./member-check.ts";
import { clockRemedy } from "./unreachable.ts";

const REJECTION_SECONDS = 90;
const LOOK_UP =
  "If this caller should be served, look up the error in docs/guides/troubleshooting.md. " +
  "The member's log has the details.";

export function rejectionNotes(facts: ClusterFacts): Finding[] {
  return reporting(facts).flatMap((member) =>
    (member.report.rejections ?? [])
      .filter(({ ageSeconds }) => ageSeconds <= REJECTION_SECONDS)
      .map(({ message, error, remote, user, ageSeconds }): Finding => {
        const caller = user === "" ? remote : `the user ${user} at ${remote}`;
        const what = `${nameOf(member)} rejected ${caller} ${ageSeconds} s ago: ${message} (${error}).`;
        return { severity: "note", what, remedy: clockRemedy(error) ?? LOOK_UP, mayBeFault: true };
      }),
  );
}
