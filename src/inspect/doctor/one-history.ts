/** Reports the members that have found, by comparing their entry chains, that their histories differ. */
import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import { type ClusterCheck, nameOf, namesOf, reporting } from "./member-check.ts";

const REMEDY =
  "Choose the side to keep. The larger side may be the one that lost writes, so compare them with " +
  "`cairn ctl get --consistency=s`, and save the keys that you need. " +
  "Stop all members of the other side, recover the quorum if the rest have " +
  "none, and replace the stopped members with empty ones. See docs/guides/recovery.md#two-histories.";

export const oneHistory: ClusterCheck = {
  name: "divergence",
  question: "Have all members applied the same entries?",
  look: (facts) => {
    const sides = sidesOf(facts);
    if (sides.length === 0) return [];
    const names = sides.map((side) => namesOf(side)).join(" and another on ");
    const what = `The members have diverged: there is one history on ${names}. ${sides.map(contentOf).join(" ")}`;
    const silent = sides.filter((side) => side.every(({ report }) => report === null)).flat();
    const first = `First read the log of ${namesOf(silent)}. If it reports lost data, follow only the steps there. `;
    return [{ severity: "fault", what, remedy: silent.length > 0 ? first + REMEDY : REMEDY }];
  },
};

/** Returns whether this member has found a divergence, or another member names it in one. */
export function hasDiverged({ id, report }: MemberFacts, facts: ClusterFacts): boolean {
  if (report?.divergedIds?.length) return true;
  return reporting(facts).some((other) => other.report.divergedIds?.includes(id));
}

/** Groups the members so that no two of one side are known to differ. */
function sidesOf(facts: ClusterFacts): MemberFacts[][] {
  const witnesses = reporting(facts).filter(({ report }) => report.divergedIds?.length);
  const ids = new Set(witnesses.flatMap(({ id, report }) => [id, ...report.divergedIds!]));
  const members = [...ids].map(
    (id) => facts.members.find((each) => each.id === id) ?? unlisted(id),
  );
  const names = (one: MemberFacts, other: MemberFacts): boolean =>
    one.report?.divergedIds?.includes(other.id) === true;
  const sides: MemberFacts[][] = [];
  for (const member of members.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1))) {
    const side = sides.find(
      (each) => !each.some((other) => names(member, other) || names(other, member)),
    );
    if (side === undefined) sides.push([member]);
    else side.push(member);
  }
  return sides;
}

/** The other side's history may have members that this side does not list. */
function unlisted(id: bigint): MemberFacts {
  return {
    id,
    name: "",
    isLearner: false,
    endpoint: "",
    clientUrls: [],
    problem: null,
    report: null,
  };
}

function contentOf(side: readonly MemberFacts[]): string {
  const subject = `The side of ${nameOf(side[0]!)}`;
  const [latest] = side
    .flatMap(({ report }) => report ?? [])
    .sort((a, b) => (b.revision ?? 0) - (a.revision ?? 0));
  if (latest === undefined) return `${subject} is down, unreachable, or not in --endpoints.`;
  if (latest.keys === undefined) return `${subject} did not report its keys.`;
  const hasLeader = side.some(({ id }) => id === latest.leader);
  const keys = latest.keys === 1 ? "1 key" : `${latest.keys} keys`;
  return `${subject} has ${keys} at revision ${latest.revision}${hasLeader ? ", and has a leader" : ""}.`;
}
