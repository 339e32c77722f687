/** Reports connections between members that can be opened, but do not last. */

import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import { isImpaired, isRunning } from "./connectivity.ts";
import type { Finding } from "./finding.ts";
import { nameOf, reporting } from "./member-check.ts";
import type { LinkReport } from "./member-report.ts";
import { isStarved } from "./process-checks.ts";
import { causeOf } from "./text-causes.ts";

/** Each restart breaks a connection once, so a few breaks are normal while both members work. */
const BREAKS_MAX = 4;
/** The time for which members count broken connections. */
const BREAKS_SECONDS = 60;
/** Members whose uptimes differ by less than this were started together. */
const START_SPREAD_SECONDS = 5;

interface BrokenLink {
  readonly from: MemberFacts;
  readonly to: MemberFacts;
  readonly link: LinkReport;
  /** Whether one of its ends fails requests, or its report does not arrive. */
  readonly isHarmful: boolean;
}

export function brokenLinksOf(facts: ClusterFacts): BrokenLink[] {
  return reporting(facts).flatMap((from) =>
    (from.report.links ?? []).flatMap((link) => {
      const to = facts.members.find(({ id }) => id === link.memberId);
      if (to === undefined || !isRunning(to, facts)) return [];
      const isHarmful = to.report === null || isImpaired(from, facts) || isImpaired(to, facts);
      return link.failures > (isHarmful ? 1 : BREAKS_MAX) ? [{ from, to, link, isHarmful }] : [];
    }),
  );
}

/** Returns one finding for all of these links, because they usually have one cause. */
export function brokenLinkFindings(links: readonly BrokenLink[]): Finding[] {
  if (links.length === 0) return [];
  const severity = links.some(({ isHarmful }) => isHarmful) ? "fault" : "risk";
  const counts = links.map(
    ({ from, to, link }) =>
      `from ${nameOf(from)} to ${nameOf(to)} ${link.failures} times (${link.failure})`,
  );
  const what = `Within the last minute, the connection broke ${counts.join(", ")}.`;
  const { to } = links[0]!;
  if (links.every((each) => each.to.id === to.id && hasRestarted(each))) {
    const restarts = `${nameOf(to)} seems to keep restarting, and last started ${to.report!.uptimeSeconds} s ago.`;
    const remedy =
      "Read the end of its log, and check whether a probe or a lack of memory ends it.";
    return [{ severity, what: `${restarts} ${what}`, remedy }];
  }
  const suspects = links.some(hasFallenSilent)
    ? "If connections open and then fall silent, large packets may be dropped, so compare the MTU along the path."
    : "A firewall or a proxy may be resetting connections.";
  const hasStarvedEnd = ({ from, to }: BrokenLink) => [from.report!, to.report!].some(isStarved);
  const remedy = `Check the network ${placeOf(links)}. ${suspects}`;
  return [{ severity, what, remedy, isSymptom: severity === "risk" && links.every(hasStarvedEnd) }];
}

/** Names the member that all of these links have in common, if there is exactly one. */
export function placeOf(links: readonly Pick<BrokenLink, "from" | "to">[]): string {
  const { from, to } = links[0]!;
  const common = [from, to].filter(({ id }) =>
    links.every((each) => each.from.id === id || each.to.id === id),
  );
  return common.length === 1 ? `of ${nameOf(common[0]!)}` : "between these members";
}

function hasFallenSilent({ link }: BrokenLink): boolean {
  return causeOf({ error: link.failure }) === "timeout";
}

/** A process that ends closes its connections. Its uptime alone proves little, because reports can be late. */
function hasRestarted(broken: BrokenLink): boolean {
  if (hasFallenSilent(broken)) return false;
  const { from, to } = broken;
  const limit = Math.min(BREAKS_SECONDS, (from.report?.uptimeSeconds ?? 0) - START_SPREAD_SECONDS);
  return (to.report?.uptimeSeconds ?? Infinity) < limit;
}
