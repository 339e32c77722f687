/** Decides what a member with data does after it has had no leader for a while. */
import { type LogEnd, runningPeers, type Surveyed } from "./peer-state.ts";
import { isSuperseded } from "./superseded.ts";

export type LeaderlessStep =
  /** Sets the data aside and joins as a new member. */
  | { readonly kind: "leave" }
  /** Waits for the leader that a peer knows. */
  | { readonly kind: "follow" }
  /** Waits for an election. `obstacle` says why an operator cannot recover the quorum from this member. */
  | { readonly kind: "wait"; readonly obstacle: string | null };

export function leaderlessStep(
  clusterId: bigint,
  own: LogEnd,
  removedIds: readonly bigint[],
  peers: Surveyed,
): LeaderlessStep {
  const running = runningPeers(peers).filter((peer) => peer.clusterId === clusterId);
  // The survivors of two recoveries have removed each other. If neither has a leader, both must keep their data.
  const isReplaced = running.some(({ caller, hasLeader }) => caller === "removed" && hasLeader);
  if (isReplaced || isSuperseded(clusterId, removedIds, peers)) return { kind: "leave" };
  if (running.some(({ hasLeader }) => hasLeader)) return { kind: "follow" };
  // A recovery would make that peer discard writes that may have been acknowledged.
  const [latest] = running.toSorted((one, other) => compareLogs(other, one));
  if (latest !== undefined && compareLogs(latest, own) > 0) {
    return { kind: "wait", obstacle: `${latest.name} has a more recent log` };
  }
  return { kind: "wait", obstacle: own.lastIndex === 0 ? "this member has no data" : null };
}

/** Compares logs as a Raft election does. */
export function compareLogs(one: LogEnd, other: LogEnd): number {
  return one.lastTerm - other.lastTerm || one.lastIndex - other.lastIndex;
}
