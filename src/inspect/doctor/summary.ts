/** Describes the state of a cluster in one sentence or two. */
import type { ClusterFacts } from "./cluster-facts.ts";
import { type Finding, needsAction } from "./finding.ts";
import { inconclusiveChecks } from "./inconclusive.ts";
import { prefixesText } from "./space-advice.ts";

const UNITS = [
  ["day", 24 * 3600],
  ["hour", 3600],
  ["minute", 60],
] as const;

/** `ledSeconds` tells how long the leader has led; null where it is not known. */
export function clusterSummary(
  facts: ClusterFacts,
  all: readonly Finding[],
  ledSeconds: number | null,
): string {
  const { members, hasQuorum } = facts;
  const findings = all.filter(needsAction);
  const [first] = findings;
  if (first === undefined) {
    const note = all.find(({ mayBeFault }) => mayBeFault);
    if (note !== undefined) return `No check has failed, but ${note.what.replace(/^The /, "the ")}`;
    const [doubt] = inconclusiveChecks(facts, findings);
    if (doubt !== undefined) return `No problems were found in what could be checked. ${doubt}`;
    const known = members.find(({ report }) => report !== null)?.report?.leader;
    const leader = members.find(({ id }) => id === known)?.name;
    const led =
      ledSeconds === null ? "is the leader" : `has been the leader for ${durationText(ledSeconds)}`;
    return `All is well: ${counted(members.length, "member")}, and ${leader} ${led}.`;
  }
  const others = findings.filter(({ severity }) => severity === first.severity).length - 1;
  // Prefixes are chosen by whoever writes keys, and could be made to read like advice.
  const what = first.what.replace(prefixesText(facts), "");
  if (first.severity === "fault") {
    return others === 0 ? what : `${what} ${counted(others, "more problem")}.`;
  }
  const more = others === 0 ? "" : ` ${counted(others, "more risk")}.`;
  const start = hasQuorum === true ? "The cluster is working, but there" : "There";
  return `${start} is a risk: ${what}${more}`;
}

function durationText(seconds: number): string {
  const [unit, length] = UNITS.find(([, each]) => seconds >= each) ?? ["second", 1];
  return counted(Math.max(1, Math.floor(seconds / length)), unit);
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
