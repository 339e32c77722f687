/** Building blocks for the checks of a cluster. */
import { hexId } from "../../base/hex-id.ts";
import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import type { Check, Finding } from "./finding.ts";
import type { MemberReport } from "./member-report.ts";

export type ClusterCheck = Check<ClusterFacts>;

export const DAY_SECONDS = 24 * 3600;

export const reporting = ({ members }: ClusterFacts) =>
  members.flatMap((member) =>
    member.report === null ? [] : [{ ...member, report: member.report }],
  );
export const nameOf = ({ name, id }: MemberFacts) => (name === "" ? hexId(id) : name);
export const namesOf = (members: readonly MemberFacts[]) => members.map(nameOf).join(", ");

/** Creates a check that looks at each member separately. */
export function each(
  name: string,
  question: string,
  look: (
    report: MemberReport,
    memberName: string,
    facts: ClusterFacts,
    member: MemberFacts,
  ) => Finding | null,
): ClusterCheck {
  return {
    name,
    question,
    look: (facts) =>
      reporting(facts).flatMap((member) => {
        const finding = look(member.report, nameOf(member), facts, member);
        return finding === null ? [] : [finding];
      }),
  };
}
