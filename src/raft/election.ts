/**
 * Runs elections (thesis 3.4). A member first asks whether it would win (pre-vote, 9.6), and only
 * then disturbs the cluster with a new term.
 *
 * Requests for votes wait for the disk, like the member's own vote. After a crash, a candidate that
 * forgot its term and the end of its log could otherwise campaign again in the same term with a
 * shorter log, and count votes that were given to the longer one.
 */
import { isVoter } from "./conf-change.ts";
import { beginLeading } from "./leader.ts";
import { voteResult } from "./quorum.ts";
import type { RaftCore } from "./raft-core.ts";
import type { Refusal } from "./ready.ts";
import type { Candidate } from "./roles.ts";

export type CampaignKind = "pre-election" | "election" | "transfer";

/** Ticks for which a member waits for the others' syncs in an election, for each tick of its own. */
const GRACE_FACTOR = 7;
/** Limit of that wait in election timeouts, because their disks may hang. */
const GRACE_ELECTIONS_MAX = 3;

/** Starts a campaign, or its next phase, unless this member must not lead now. */
export function campaignIfAllowed(core: RaftCore, kind: CampaignKind): Refusal | null {
  if (core.role.kind === "leader") return "already-leader";
  if (kind !== "transfer" && core.isBoundByLease()) return "lease-reads";
  if (!core.isPromotable()) return "not-a-voter";
  if (kind !== "transfer" && core.ticks < core.campaignsDeferredUntilTick) return "resigned";
  // A committed change that is not applied yet may have changed the majority (thesis 4.1; in etcd
  // too, a change takes effect when it is applied).
  if (core.log.hasUnappliedMembershipChange()) return "membership-change-pending";
  if (core.isDiskStalled()) return "disk-stalled";
  campaign(core, kind);
  return null;
}

export function campaignAfterTimeout(core: RaftCore): void {
  core.electionElapsedTicks = 0;
  const kind = core.options.preVote || core.needsPreVote ? "pre-election" : "election";
  // The restarted timeout would otherwise bind a deferred voter to the leader that has resigned.
  if (campaignIfAllowed(core, kind) === "resigned" && core.leader !== 0n)
    core.becomeFollower(core.term, 0n);
}

/**
 * Replaces the tick of a member without a leader while its term or vote is being synced, so that the
 * election timeout leaves out that time. A candidate announces its term, because the others would
 * become candidates too before they get its request. They then wait for their own disks.
 */
export function tickPendingVote(core: RaftCore): void {
  const { id: from, term } = core;
  core.needsPreVote = true;
  const ticksMax = GRACE_ELECTIONS_MAX * core.options.electionTimeoutTicks;
  core.electionGraceTicks = Math.min(ticksMax, core.electionGraceTicks + GRACE_FACTOR);
  if (core.role.kind !== "candidate" || core.announcedTerm === term) return;
  core.announcedTerm = term;
  for (const to of core.configuration.voters) {
    if (to !== from) core.send({ kind: "term-notice", from, to, term });
  }
}

function campaign(core: RaftCore, kind: CampaignKind): void {
  if (kind === "pre-election") {
    const role = core.becomePreCandidate();
    askForPreVotes(core, role);
    countVote(core, role, core.id, true);
    return;
  }
  core.becomeCandidate();
  const { id, term, log } = core;
  const { lastIndex, lastTerm } = log;
  const mark = core.commitMark();
  const transfer = kind === "transfer";
  for (const to of core.configuration.voters) {
    if (to === id) continue;
    core.hold({ kind: "vote", from: id, to, term, lastIndex, lastTerm, ...mark, transfer });
  }
  core.hold({ kind: "vote-response", from: id, to: id, term, granted: true, ...mark });
}

/** Asks all voters that have not answered yet. */
export function askForPreVotes(core: RaftCore, { votes }: Candidate): void {
  for (const to of core.configuration.voters) {
    if (to !== core.id && !votes.has(to)) requestPreVote(core, to);
  }
}

export function requestPreVote(core: RaftCore, to: bigint): void {
  const { id: from, log } = core;
  const { lastIndex, lastTerm } = log;
  const term = core.term + 1;
  core.send({ kind: "pre-vote", from, to, term, lastIndex, lastTerm, ...core.commitMark() });
}

/** Counts the member's own vote, which is on disk now. */
export function ownVotePersisted(core: RaftCore, term: number): void {
  if (core.role.kind === "candidate" && core.term === term) {
    countVote(core, core.role, core.id, true);
  }
}

export function countVote(core: RaftCore, role: Candidate, from: bigint, granted: boolean): void {
  if (!isVoter(core.configuration, from) || role.votes.has(from)) return;
  role.votes.set(from, granted);
  switch (voteResult(core.configuration.voters, role.votes)) {
    case "pending":
      return;
    case "lost":
      core.becomeFollower(core.term, 0n);
      return;
    case "won":
      // In a failover, a voter that has not responded yet may be a better candidate (failover.ts).
      if (core.failoverVoters?.some((voter) => !role.votes.has(voter))) return;
      if (role.kind === "pre-candidate") campaignIfAllowed(core, "election");
      else beginLeading(core);
      return;
  }
}
