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
  const outdated = outdatedLogError(own, running);
  if (outdated !== null) return { kind: "wait", obstacle: outdated };
  return { kind: "wait", obstacle: own.lastIndex === 0 ? "this member has no data" : null };
}

/** Returns why a recovery from this log would discard writes that may have been acknowledged, or null. */
export function outdatedLogError(
  own: LogEnd,
  peers: readonly (LogEnd & { readonly name: string })[],
): string | null {
  const recent = peers
    .filter((peer) => compareLogs(peer, own) > 0)
    .sort((one, other) => compareLogs(other, one));
  const [latest] = recent;
  if (latest === undefined) return null;
  const names = recent.map(({ name }) => name).join(" and ");
  return (
    `${latest.name} has a more recent log (${logEndText(latest)}) than this member (${logEndText(own)}). ` +
    `Run this command on ${latest.name} instead. Stopping ${names} overrides this choice, but ` +
    "loses the writes that this member and its archive lack, even if they were acknowledged"
  );
}

export function logEndText({ lastTerm, lastIndex }: LogEnd): string {
  return `term ${lastTerm}, entry ${lastIndex}`;
}

/** Compares logs as a Raft election does. */
export function compareLogs(one: LogEnd, other: LogEnd): number {
  return one.lastTerm - other.lastTerm || one.lastIndex - other.lastIndex;
}
