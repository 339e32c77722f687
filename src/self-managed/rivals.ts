/** Decides whether a cluster must stop accepting writes because another one has the place of one of its members. */
import type { Identity, PeerState } from "./peer-state.ts";

export interface RivalView {
  readonly self: Identity;
  readonly clusterId: bigint;
  /** Whether this member founded the cluster without data, and nothing has been restored into it since. */
  readonly isFoundedEmpty: boolean;
}

/** Returns whether a peer shows that this member has founded its cluster while it belonged to another. */
export function mustYield(
  { self, clusterId, isFoundedEmpty }: RivalView,
  peer: PeerState,
): boolean {
  if (!isFoundedEmpty || peer.kind !== "running" || peer.clusterId === clusterId) return false;
  const isSelf = ({ name, peerUrls }: Identity): boolean =>
    name === self.name && peerUrls.some((url) => self.peerUrls.includes(url));
  return peer.hasLeader && peer.members.some(isSelf);
}
