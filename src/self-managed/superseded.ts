/** Decides whether a member that may have a leader runs on a disk that its cluster has left behind. */
import { runningPeers, type Surveyed } from "./peer-state.ts";

/**
 * Returns whether a peer with a later state of the cluster has removed this member. A peer that still has one
 * of the `removedIds` of this member is not later: a recovery has split their histories, and both must not leave.
 */
export function isSuperseded(
  clusterId: bigint,
  removedIds: readonly bigint[],
  peers: Surveyed,
): boolean {
  return runningPeers(peers).some(
    (peer) =>
      peer.clusterId === clusterId &&
      peer.caller === "removed" &&
      !peer.members.some(({ id }) => removedIds.includes(id)),
  );
}
