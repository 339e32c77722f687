/** Checks that enough members run for the cluster to accept writes. */
import type { Management } from "../../api/answers/index.ts";
import { majorityOf } from "../../base/majority.ts";
import { rebuildAdvice } from "../../base/recovery-advice.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import {
  isRunning,
  quorumSize,
  runningVoterCount,
  stillWritableText,
  voters,
} from "./connectivity.ts";
import type { Finding } from "./finding.ts";
import { isolationFindings } from "./isolation.ts";
import { type ClusterCheck, namesOf, reporting } from "./member-check.ts";
import { hasPeerFinding } from "./peer-checks.ts";
import { CHECK_PEER_URLS, hasKnownCause } from "./replication-checks.ts";
import { RECOVER_QUORUM, recoveryAdvice, survivorOf } from "./self-managed-checks.ts";
import { witnessWaitOf } from "./witness-checks.ts";

function shortfallText(alive: number, all: number): string {
  return `Only ${alive} of ${all} voting members respond, and a quorum requires ${majorityOf(all)}.`;
}

export function lostQuorumFinding(
  alive: number,
  all: number,
  survivor: Management | undefined,
): Finding {
  const what = `As seen from here, the cluster has lost quorum and rejects writes. ${shortfallText(alive, all)}`;
  const remedy =
    "Start the other members, or fix the network. If those members are running " +
    "but unreachable from here, they may still be accepting writes. If you have " +
    "confirmed that they are permanently lost, and only then, " +
    (survivor !== undefined
      ? recoveryAdvice(survivor)
      : `${RECOVER_QUORUM}. If no member has usable data, ${rebuildAdvice()}`);
  return { severity: "fault", what, remedy };
}

export function noLeaderFinding(subject: string): Finding {
  const what = `${subject} has no leader and rejects writes.`;
  return { severity: "fault", what, remedy: CHECK_PEER_URLS };
}

export const quorum: ClusterCheck = {
  name: "quorum",
  question: "Can the cluster accept writes, even after one more failure?",
  look: (facts) => [...isolationFindings(facts), ...quorumFindings(facts)],
};

function quorumFindings(facts: ClusterFacts): Finding[] {
  if (facts.hasQuorum === true && reporting(facts).some(({ report }) => report.awaitsRestore)) {
    const what = "The cluster serves no keys, because it was started with --await-restore.";
    const remedy =
      "Restore an archive: cairn ctl restore --from ARCHIVE. " +
      "Or restore a snapshot: cairn ctl restore --snapshot FILE";
    return [{ severity: "fault", what, remedy }];
  }
  const all = voters(facts).length;
  const alive = runningVoterCount(facts);
  const needed = quorumSize(facts);
  const knowsLeader = reporting(facts).some(({ report }) => report.leader !== 0n);
  if (alive < needed) {
    if (facts.hasQuorum === true) return [];
    const full = voters(facts).filter(({ waiting }) => waiting?.cause === "disk-full");
    const symptom = (remedy: string): Finding[] => {
      const what = `The cluster has lost quorum and rejects writes. ${shortfallText(alive, all)}`;
      return [{ severity: "fault", what, remedy, isSymptom: true }];
    };
    if (alive + full.length >= needed) return symptom(`Free up disk space on ${namesOf(full)}.`);
    // The status may have come from an isolated member, while another one follows a leader.
    if (facts.hasQuorum === undefined || knowsLeader) {
      const what = `The cluster has not confirmed that it accepts writes. ${shortfallText(alive, all)}`;
      const remedy =
        "Run doctor again in a few seconds, both here and on another member's machine. If the other " +
        "members are permanently lost, follow the manual's procedure for recovering from quorum loss.";
      return [{ severity: "fault", what, remedy }];
    }
    const fixable = voters(facts).filter(
      (each) => !isRunning(each, facts) && hasPeerFinding(each, facts),
    );
    if (alive + fixable.length >= needed)
      return symptom(`Fix the connections to ${namesOf(fixable)}.`);
    return [witnessWaitOf(facts) ?? lostQuorumFinding(alive, all, survivorOf(facts))];
  }
  if (facts.hasQuorum === false && !knowsLeader) {
    const leaderless = reporting(facts).filter(({ isLearner }) => !isLearner).length;
    const finding = noLeaderFinding(
      leaderless >= needed ? "The cluster" : "The member that responded",
    );
    if (!reporting(facts).some((member) => hasKnownCause(member, facts))) return [finding];
    return [{ ...finding, remedy: "Fix the other problems first.", isSymptom: true }];
  }
  // Members with different histories form no quorum together, so their number says nothing.
  const divergedIds = reporting(facts).flatMap(({ report }) => report.divergedIds ?? []);
  const isSplit = reporting(facts).some(({ id }) => divergedIds.includes(id));
  if (alive > needed || all < 3 || isSplit) return [];
  const condition = facts.downIds === undefined ? "if the rest are down, " : "";
  const what =
    `${alive} of ${all} voting members respond: ${condition}one more ` +
    `failure will cause quorum loss and stop all writes.${stillWritableText(facts)}`;
  const remedy = "Bring the missing members back before you stop or restart any other member.";
  return [{ severity: "risk", what, remedy, isSymptom: true }];
}
