/** Decides whether a cluster must stop accepting writes because another one has the place of one of its members. */
import type { Identity, PeerState } from "./peer-state.ts";

export interface RivalView {
  readonly self: Identity;
  readonly clusterId: bigint;
  /** Wall time at which this member founded the cluster without data; undefined for any other member. */
  readonly foundedAtMs: number | undefined;
}

/** Returns whether a peer shows that this member has founded its cluster while it belonged to another. */
export function mustYield({ self, clusterId, foundedAtMs }: RivalView, peer: PeerState): boolean {
  if (foundedAtMs === undefined || peer.kind !== "running") return false;
  // The original cluster must not yield to one that was founded while its disks were unavailable.
  const isOlder = (peer.enteredAtMs ?? 0) < foundedAtMs;
  if (peer.clusterId === clusterId || !isOlder) return false;
  const isSelf = ({ name, peerUrls }: Identity): boolean =>
    name === self.name && peerUrls.some((url) => self.peerUrls.includes(url));
  return peer.hasLeader && peer.members.some(isSelf);
}
