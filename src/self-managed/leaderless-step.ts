/** Decides what a member with data does after it has had no leader for a while. */
import { runningPeers, type Surveyed } from "./peer-state.ts";

/**
 * "leave" sets the data aside and joins as a new member. "recover" continues as a cluster of one,
 * which only an operator may request. "reject-recovery" drops that request.
 */
export type LeaderlessStep = "wait" | "leave" | "recover" | "reject-recovery";

export function leaderlessStep(
  clusterId: bigint,
  peers: Surveyed,
  isRecoveryRequested: boolean,
): LeaderlessStep {
  const running = runningPeers(peers).filter((peer) => peer.clusterId === clusterId);
  if (running.some(({ caller }) => caller === "removed")) return "leave";
  if (!isRecoveryRequested) return "wait";
  return running.some(({ hasLeader }) => hasLeader) ? "reject-recovery" : "recover";
}
