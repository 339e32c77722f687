/** Checks that every member follows the leader. These symptoms are omitted if another check has the cause. */
import { byteSizeText } from "../../base/byte-size.ts";
import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import { hasJustStarted, isImpaired, quorumSize, runningVoterCount } from "./connectivity.ts";
import { hasDiskFault } from "./disk-checks.ts";
import type { Finding } from "./finding.ts";
import { unheardMembers } from "./isolation.ts";
import { type ClusterCheck, each, nameOf, reporting } from "./member-check.ts";
import { isBehindCongestion } from "./network-checks.ts";
import { hasDiverged } from "./one-history.ts";
import { hasPeerFinding } from "./peer-checks.ts";
import { isStarved } from "./process-checks.ts";

const LAG_ENTRIES = 5000;
/** The members report at different times, so a lag also has to exceed the requests of this many seconds. */
const LAG_SECONDS = 5;
/** Duration from which a snapshot transfer is more than a note. */
const LONG_TRANSFER_SECONDS = 10;
export const DO_NOT_STOP = "Do not stop another member until it has caught up.";

export const CHECK_PEER_URLS =
  "Check that the members can reach each other's peer URLs: cairn ctl member list -w table";

/** Returns whether another finding says why this member fails requests or lags. */
export function hasKnownCause(member: MemberFacts, facts: ClusterFacts): boolean {
  const intactVoters = facts.members.filter(
    (other) => !other.isLearner && other.problem === null && !hasDiskFault(other),
  );
  const waitsForDisks = facts.members.some(hasDiskFault) && intactVoters.length < quorumSize(facts);
  return (
    hasPeerFinding(member, facts) ||
    unheardMembers(facts).length > 0 ||
    hasDiverged(member, facts) ||
    hasDiskFault(member) ||
    member.report?.disks?.some(({ isFull }) => isFull) ||
    waitsForDisks ||
    (member.report !== null && isStarved(member.report)) ||
    isBehindCongestion(member, facts) ||
    snapshotFinding(member, facts) !== null
  );
}

export function cutOffFinding(subject: string): Finding {
  const what = `${subject} cannot serve writes or linearizable reads, although it has a leader.`;
  const remedy = `Search the members' logs for "failed to reach peer" and for slow syncs. ${CHECK_PEER_URLS}`;
  return { severity: "fault", what, remedy, isSymptom: true };
}

export const leader: ClusterCheck = each(
  "leader",
  "Can every member reach the leader?",
  (report, name, facts, member) => {
    if (hasKnownCause(member, facts)) return null;
    const lacksVoters = runningVoterCount(facts) < quorumSize(facts);
    if (report.leader === 0n) {
      // The finding about the quorum already says this.
      const isLeaderless = reporting(facts).every((other) => other.report.leader === 0n);
      if (facts.hasQuorum === false && isLeaderless) return null;
      return { ...cutOffFinding(name), what: `${name} has no leader, so it cannot serve writes.` };
    }
    // A leader that is down and a lost quorum have findings of their own.
    if (facts.downIds?.includes(report.leader) || lacksVoters) return null;
    // Writes that time out while reads succeed have one finding for the whole cluster.
    if (!isImpaired(member, facts) || !(report.isCutOff || report.isBehind)) return null;
    if (facts.members.length > 1) return cutOffFinding(name);
    return {
      ...cutOffFinding(name),
      remedy: "Search its log for warnings about its disk or its archive.",
    };
  },
);

export const lag: ClusterCheck = {
  name: "lag",
  question: "Is every member up to date?",
  look: (facts) =>
    facts.members.flatMap(
      (member) => snapshotFinding(member, facts) ?? lagFinding(member, facts) ?? [],
    ),
};

/** Describes the snapshot that a connected member is waiting for, or returns null. */
export function snapshotFinding(member: MemberFacts, facts: ClusterFacts): Finding | null {
  const isFor = ({ memberId }: { memberId: bigint }): boolean => memberId === member.id;
  const sender = reporting(facts).find(({ report }) => report.snapshotTransfers?.some(isFor));
  if (!sender?.report.links?.find(isFor)?.isConnected) return null;
  const { sentBytes, totalBytes, seconds, failures } =
    sender.report.snapshotTransfers!.find(isFor)!;
  const [from, to] = [nameOf(sender), nameOf(member)];
  const progress =
    totalBytes === 0
      ? ""
      : ` So far, at most ${byteSizeText(sentBytes)} of ` +
        `${byteSizeText(totalBytes)} arrived in ${Math.ceil(seconds)} s.`;
  const retries = failures === 0 ? "" : ` Failed transfers in a row: ${failures}.`;
  const what = `${to} is waiting for a snapshot from ${from}.${progress}${retries}`;
  const advice =
    failures === 0
      ? `If the transfer is too slow, check the bandwidth from ${from} to ${to}.`
      : `For the error, search the logs of ${from} and ${to} for "snapshot".`;
  const isLong = !hasJustStarted(member) && (failures > 0 || seconds >= LONG_TRANSFER_SECONDS);
  const lasting = failures > 1 || isImpaired(member, facts) ? "fault" : "risk";
  const remedy = `${DO_NOT_STOP} ${advice}`;
  return { severity: isLong ? lasting : "note", what, remedy, isSymptom: true, mayBeFault: true };
}

function lagFinding(member: MemberFacts, facts: ClusterFacts): Finding | null {
  if (member.report === null || member.report.isUpToDate || hasKnownCause(member, facts))
    return null;
  const reports = reporting(facts).map(({ report }) => report);
  const behind =
    Math.max(...reports.map(({ appliedIndex }) => appliedIndex)) - member.report.appliedIndex;
  const rate = reports.reduce((sum, { requestsPerSecond = 0 }) => sum + requestsPerSecond, 0);
  if (behind < LAG_ENTRIES + LAG_SECONDS * rate) return null;
  const what = `${nameOf(member)} is ${behind} log entries behind.`;
  const remedy =
    `${DO_NOT_STOP} If it does not, check its CPU, its network and ` +
    "its disk. To measure the disk, run: cairn bench disk DIR";
  const severity = hasJustStarted(member) ? "note" : "risk";
  return { severity, what, remedy, isSymptom: true, mayBeFault: true };
}
