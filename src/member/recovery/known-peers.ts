/** Lists the peers of a survivor, whose member list is as outdated as its log. */
import type { PeerAddress } from "../../peer/index.ts";
import type { Member } from "../../server/index.ts";
import { hexId } from "../../state/cluster/index.ts";
import { membersAfter } from "../../storage/index.ts";

export interface KnownPeer extends PeerAddress {
  /** Identifies the peer in messages. */
  readonly name: string;
}

/** Returns the other members, including those that an uncommitted entry adds and those that have only connected. */
export function knownPeers({ state, node, memberId, options }: Member): KnownPeer[] {
  const { commit, lastIndex } = node.raft;
  const uncommitted = commit < lastIndex ? node.entriesFrom(commit + 1, Infinity) : [];
  const learned = options.transport.learnedPeers?.() ?? [];
  const peers = new Map<bigint, KnownPeer>();
  for (const { id, name, peerUrls } of state.membership.members()) {
    peers.set(id, { id, peerUrls, name: name || hexId(id) });
  }
  for (const { id, peerUrls } of [...learned, ...membersAfter([], uncommitted).values()]) {
    if (!peers.has(id)) peers.set(id, { id, peerUrls, name: `${hexId(id)} at ${peerUrls[0]}` });
  }
  peers.delete(memberId);
  return [...peers.values()].sort((one, other) => (one.name < other.name ? -1 : 1));
}
