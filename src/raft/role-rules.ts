/** Passes messages and ticks to the rules of the member's role. */
import { stepCandidate, tickCandidate } from "./candidate.ts";
import { tickPendingVote } from "./election.ts";
import { stepFollower, tickFollower } from "./follower.ts";
import { stepLeader, tickLeader } from "./leader.ts";
import type { Message } from "./message.ts";
import type { RaftCore } from "./raft-core.ts";

export function stepRole(core: RaftCore, message: Message): void {
  switch (core.role.kind) {
    case "follower":
      stepFollower(core, message);
      return;
    case "pre-candidate":
    case "candidate":
      stepCandidate(core, core.role, message);
      return;
    case "leader":
      stepLeader(core, core.role, message);
      return;
  }
}

export function tickRole(core: RaftCore): void {
  if (core.leader === 0n && core.pendingVoteSequence > 0) {
    tickPendingVote(core);
    return;
  }
  if (core.electionGraceTicks > 0) core.electionGraceTicks--;
  switch (core.role.kind) {
    case "follower":
      tickFollower(core);
      return;
    case "pre-candidate":
    case "candidate":
      tickCandidate(core, core.role);
      return;
    case "leader":
      tickLeader(core, core.role);
      return;
  }
}
