/** Derives which members run, from their own responses and from the connections that the others have to them. */
import type { PeerProblem } from "../../api/answers/index.ts";
import { hexId } from "../../base/hex-id.ts";
import { majorityOf } from "../../base/majority.ts";
import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import { reporting } from "./member-check.ts";
import type { MemberReport } from "./member-report.ts";
import { causeOf } from "./text-causes.ts";

const DEFAULT_ELECTION_MS = 1000;
/** Number of election timeouts for which a member that has just started may still be connecting. */
const STARTING_ELECTIONS = 5;

export function voters({ members }: ClusterFacts): MemberFacts[] {
  return members.filter(({ isLearner }) => !isLearner);
}

/** A leader that holds the witness is a quorum by itself. */
export function quorumSize(facts: ClusterFacts): number {
  const hasHolder = reporting(facts).some(
    ({ id, report }) => report.leader === id && report.witness?.holder === hexId(id),
  );
  return hasHolder ? 1 : majorityOf(voters(facts).length);
}

/** Returns the sentence that follows a warning about the next failure, or nothing if writes already fail. */
export function stillWritableText(facts: ClusterFacts): string {
  const isRejecting = reporting(facts).some(
    ({ report }) => report.failsWrites || report.isDiskFull || report.isMemoryFull,
  );
  const acceptsWrites = facts.hasQuorum === true && facts.alarms?.length === 0 && !isRejecting;
  return acceptsWrites ? " Until then, the cluster accepts writes." : "";
}

/** Returns whether a member responds, or the cluster reports that it does. */
export function isRunning(member: MemberFacts, { downIds }: ClusterFacts): boolean {
  const { id, problem, report } = member;
  if (isOutOfService(member)) return false;
  return problem === null || report !== null || downIds?.includes(id) === false;
}

/** Returns whether a process has stopped its member, and so takes no connections from peers. */
export function isOutOfService({ waiting }: MemberFacts): boolean {
  return waiting?.cause === "disk-full" || waiting?.cause === "repair";
}

export function runningVoterCount(facts: ClusterFacts): number {
  return voters(facts).filter((member) => isRunning(member, facts)).length;
}

/** Returns whether some member has a connection with this one. A frozen member keeps them for a while. */
export function isConnectedToAPeer(id: bigint, reports: readonly (MemberReport | null)[]): boolean {
  return reports.some((report) =>
    report?.links?.some(
      ({ memberId, isConnected, hasIncoming, queuedRoundTripMs = 0 }) =>
        memberId === id && (isConnected ? queuedRoundTripMs < electionMsOf(report) : hasIncoming),
    ),
  );
}

/** Returns the first error that another member got when it connected to this one. */
export function dialProblemOf({ id }: MemberFacts, facts: ClusterFacts): PeerProblem | undefined {
  return reporting(facts)
    .flatMap(({ report }) => report.peerProblems ?? [])
    .find(({ memberId, error }) => memberId === hexId(id) && error !== "");
}

/** Any other error, such as a refusal, comes from the other side, and so shows that the network works. */
export function isSilence(problem: PeerProblem | undefined): boolean {
  const cause = problem && causeOf(problem);
  return cause === "timeout" || cause === "handshake-timeout" || cause === "unreachable";
}

export function electionMsOf({ electionMs }: MemberReport): number {
  return electionMs ?? DEFAULT_ELECTION_MS;
}

export function hasJustStarted({ report }: MemberFacts): boolean {
  if (report?.uptimeSeconds === undefined) return false;
  return report.uptimeSeconds * 1000 < STARTING_ELECTIONS * electionMsOf(report);
}

/** Returns whether a member calls itself impaired or cannot use a leader, although enough members run. */
export function isImpaired({ report }: MemberFacts, facts: ClusterFacts): boolean {
  if (report === null || runningVoterCount(facts) < quorumSize(facts)) return false;
  const { leader, isCutOff, failsWrites, isImpaired: verdict } = report;
  return verdict === true || leader === 0n || isCutOff === true || failsWrites === true;
}
