/**
 * Checks which of the other members can be trusted: they must belong to one cluster, the cluster of
 * this member, and none may be this member itself.
 */
import { hexId } from "../../../state/cluster/index.ts";
import type { WalMetadata } from "../../../wal/index.ts";
import type { PeerStatus, RepairPeers } from "./peers.ts";
import { RepairProblem } from "./repair-problem.ts";

/**
 * Returns the status of each member. `self` is null when the files do not identify the member.
 * Throws RepairProblem.
 */
export async function survey(peers: RepairPeers, self: WalMetadata | null): Promise<PeerStatus[]> {
  const byMember = new Map<bigint, PeerStatus>();
  for (const status of await peers.statuses()) byMember.set(status.memberId, status);
  const statuses = [...byMember.values()];
  const first = statuses[0];
  if (first === undefined) throw new RepairProblem("no member responds at the given endpoints");
  for (const { clusterId, endpoint } of statuses) {
    const expected = self?.clusterId ?? first.clusterId;
    if (clusterId === expected) continue;
    throw new RepairProblem(
      `${endpoint} belongs to cluster ${hexId(clusterId)}, not to ${hexId(expected)}`,
    );
  }
  const own = self === null ? undefined : byMember.get(self.memberId);
  if (own !== undefined) {
    throw new RepairProblem(
      `member ${hexId(own.memberId)} is running at ${own.endpoint}, so ` +
        "the files in this data directory cannot belong to that member",
    );
  }
  return statuses;
}

/**
 * Returns the members whose data may be copied, most recent first. Members with a CORRUPT alarm are
 * left out.
 */
export function trustworthy(statuses: readonly PeerStatus[]): PeerStatus[] {
  const corrupt = new Set(statuses.flatMap((status) => status.corrupt));
  if (corrupt.has(0n)) {
    throw new RepairProblem(
      "a CORRUPT alarm is active, but it names no member, so it is unknown " +
        "which members have correct data. Compare them with `etcdctl endpoint " +
        "hashkv`, replace the corrupt ones, then disarm the alarm",
    );
  }
  const good = statuses.filter(({ memberId }) => !corrupt.has(memberId));
  if (good.length === 0) {
    throw new RepairProblem("every member that responds has an active CORRUPT alarm");
  }
  return good.sort((a, b) => b.appliedIndex - a.appliedIndex);
}
