/** Recognizes that the facts come from a minority that is cut off, which is likelier than a failure of all others. */
import { majorityOf } from "../../base/majority.ts";
import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import { dialProblemOf, isSilence, voters } from "./connectivity.ts";
import type { Finding } from "./finding.ts";
import { nameOf, namesOf, reporting } from "./member-check.ts";
import { hasPeerFinding } from "./peer-checks.ts";

/** Returns the majority from which the reporting members are cut off, or no members. */
export function unheardMembers(facts: ClusterFacts): MemberFacts[] {
  if (facts.hasQuorum === true && facts.members.some(({ problem }) => problem !== null)) return [];
  const unheard = voters(facts).filter((member) => {
    if (member.report !== null || hasPeerFinding(member, facts)) return false;
    return member.problem === null || isSilence(dialProblemOf(member, facts));
  });
  const isMajority = unheard.length >= majorityOf(voters(facts).length);
  return isMajority && reporting(facts).length > 0 ? unheard : [];
}

export function isolationFindings(facts: ClusterFacts): Finding[] {
  const unheard = unheardMembers(facts);
  if (unheard.length === 0) return [];
  const names = namesOf(reporting(facts));
  if (facts.hasQuorum === true) {
    const what = `The reports of ${namesOf(unheard)} did not reach ${names} in time, so they were not checked.`;
    const remedy = `Try again. If this persists, check the CPU, the bandwidth and the MTU of ${names}.`;
    return [{ severity: "risk", what, remedy, isSymptom: true }];
  }
  const reasons = unheard.map(
    (member) =>
      `${nameOf(member)} (${dialProblemOf(member, facts)?.error ?? "connected, but no report arrives"})`,
  );
  return [
    {
      severity: "fault",
      what: `${names} cannot communicate with a majority of the members: ${reasons.join(", ")}.`,
      remedy:
        "Ask one of those members, because they may be working. If so, check the firewall, " +
        `the routes and the MTU of ${names}. Otherwise, start them, or check whether they are frozen.`,
    },
  ];
}
