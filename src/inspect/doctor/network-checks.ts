/** Checks the speed of the links between the members, in each direction. */
import { brokenLinksOf, placeOf } from "./broken-links.ts";
import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import { electionMsOf, isImpaired } from "./connectivity.ts";
import type { Finding } from "./finding.ts";
import { type ClusterCheck, nameOf, reporting } from "./member-check.ts";
import type { LinkReport, MemberReport } from "./member-report.ts";
import { schedulingMs } from "./process-checks.ts";

const DEFAULT_HEARTBEAT_MS = 100;
/** An election timeout should last ten round trips, and is a risk with fewer than this. */
const ROUND_TRIPS_PER_ELECTION_MIN = 5;
/** TCP loses a few segments whenever it probes for bandwidth, so both limits must be reached. */
const LOSS_FRACTION_MIN = 0.04;
const LOST_SEGMENTS_MIN = 10;

interface Link {
  readonly from: MemberFacts;
  readonly to: MemberFacts;
  readonly link: LinkReport;
}

export const network: ClusterCheck = {
  name: "network",
  question: "Is the network between the members fast enough?",
  look: (facts) => {
    const delays = [...congestionFindings(facts), ...lossFindings(facts)];
    return delays.length > 0 ? delays : distanceFindings(facts);
  },
};

/** Returns whether a congested link lies between a member and its leader, or may keep it from finding one. */
export function isBehindCongestion({ id, report }: MemberFacts, facts: ClusterFacts): boolean {
  const isLeader = (other: MemberFacts): boolean =>
    !report?.leader || report.leader === other.id || report.leader === id;
  return congestedLinks(facts).some(
    ({ from, to }) => (to.id === id && isLeader(from)) || (from.id === id && isLeader(to)),
  );
}

/** Distance delays every round trip alike, whereas a queue delays them beyond the fastest one. */
export function isCongested(link: LinkReport, from: MemberReport, to: MemberReport): boolean {
  const { queuedRoundTripMs, fastestRoundTripMs } = link;
  if (queuedRoundTripMs === undefined || fastestRoundTripMs === undefined) return false;
  return (
    queuedRoundTripMs - fastestRoundTripMs >
    electionMsOf(from) + schedulingMs(from) + schedulingMs(to)
  );
}

function congestedLinks(facts: ClusterFacts): Link[] {
  return reporting(facts).flatMap((from) =>
    (from.report.links ?? []).flatMap((link) => {
      const to = facts.members.find(({ id }) => id === link.memberId);
      // A member that does not report may be frozen, which is not the fault of the link.
      return to?.report && isCongested(link, from.report, to.report) ? [{ from, to, link }] : [];
    }),
  );
}

function congestionFindings(facts: ClusterFacts): Finding[] {
  // A saturated link loses packets too, but only between its own two ends.
  const ends = new Set(lossyLinks(facts).flatMap(({ from, to }) => [from.id, to.id]));
  return congestedLinks(facts).map(({ from, to, link }) => ({
    severity: isImpaired(to, facts) || isImpaired(from, facts) ? "fault" : "risk",
    what:
      `The link from ${nameOf(from)} to ${nameOf(to)} is saturated or loses packets: a round trip ` +
      `takes at least ${Math.round(link.queuedRoundTripMs!)} ms instead of ${Math.ceil(link.fastestRoundTripMs!)} ms.`,
    remedy:
      "Check the bandwidth, the packet loss and the MTU between the two machines. A restore or a repair " +
      "also fills a link while it copies the database. " +
      "To find the clients that write the most, run: cairn ctl top --once",
    isSymptom: ends.size > 2,
  }));
}

export function isLossy({ segments }: LinkReport): boolean {
  if (segments === undefined) return false;
  return segments.retransmitted >= Math.max(LOST_SEGMENTS_MIN, LOSS_FRACTION_MIN * segments.sent);
}

export function lossyLinks(facts: ClusterFacts): Link[] {
  return reporting(facts).flatMap((from) =>
    (from.report.links ?? []).filter(isLossy).flatMap((link) => {
      const to = facts.members.find(({ id }) => id === link.memberId);
      return to === undefined ? [] : [{ from, to, link }];
    }),
  );
}

function lossFindings(facts: ClusterFacts): Finding[] {
  const lossy = lossyLinks(facts);
  if (lossy.length === 0) return [];
  const counts = lossy.map(
    ({ from, to, link: { segments } }) =>
      `${segments!.retransmitted} of ${segments!.sent} from ${nameOf(from)} to ${nameOf(to)}`,
  );
  const what = `The network ${placeOf(lossy)} loses packets. TCP has recently retransmitted ${counts.join(", ")}.`;
  const remedy =
    "Check its interfaces for errors and drops (ip -s link), its bandwidth limits and its MTU.";
  const isHarmful =
    lossy.some(({ from, to }) => isImpaired(from, facts) || isImpaired(to, facts)) ||
    brokenLinksOf(facts).some((broken) => broken.isHarmful);
  return [{ severity: isHarmful ? "fault" : "risk", what, remedy }];
}

function distanceFindings(facts: ClusterFacts): Finding[] {
  // All members need the same flags, so only the slowest round trip is reported.
  const [slowest] = reporting(facts)
    .flatMap((from) => roundTripsOf(from.report, facts).map((trip) => ({ from, ...trip })))
    .filter(({ from, ms }) => ms > (from.report.heartbeatMs ?? DEFAULT_HEARTBEAT_MS))
    .sort((a, b) => b.ms - a.ms);
  if (slowest === undefined) return [];
  const { from, text, ms } = slowest;
  const { heartbeatMs } = from.report;
  const interval = heartbeatMs === undefined ? "default heartbeat interval" : "heartbeat interval";
  const what =
    `The round-trip time from ${nameOf(from)} to ${text} ${ms} ms, which ` +
    `exceeds the ${interval} of ${heartbeatMs ?? DEFAULT_HEARTBEAT_MS} ms.`;
  if (ms * ROUND_TRIPS_PER_ELECTION_MIN <= electionMsOf(from.report)) {
    return [{ severity: "note", what, remedy: "The election timeout is long enough for that." }];
  }
  const remedy =
    "If the members are that far apart, start all of them with " +
    `--heartbeat-interval=${ms} --election-timeout=${10 * ms}`;
  return [{ severity: "risk", what, remedy }];
}

function roundTripsOf(report: MemberReport, facts: ClusterFacts): { text: string; ms: number }[] {
  const { links, roundTripSeconds = 0 } = report;
  if (links === undefined) {
    return [{ text: "its peers is at least", ms: Math.round(roundTripSeconds * 1000) }];
  }
  return links.flatMap(({ memberId, roundTripMs, fastestRoundTripMs = 0, failures }) => {
    const to = facts.members.find(({ id }) => id === memberId);
    if (!to?.report || roundTripMs === undefined) return [];
    // Stalls, a snapshot and a lack of CPU delay the responses too, but are not distance.
    const isDisturbed =
      failures > 0 ||
      roundTripMs > electionMsOf(report) ||
      [report, to.report].some(({ snapshotTransfers }) => snapshotTransfers?.length) ||
      schedulingMs(report) + schedulingMs(to.report) > roundTripMs / 2;
    return [
      { text: `${nameOf(to)} is`, ms: Math.round(isDisturbed ? fastestRoundTripMs : roundTripMs) },
    ];
  });
}
