// Patroni 4 relies on a Raft term that never falls while the cluster ID stays the same.
import { method } from "../../conformance/differential/grpc-client.ts";
import { okOf } from "../../conformance/differential/side.ts";
import type { ClusterMember } from "./cluster-member.ts";
import type { ClusterProcesses } from "./cluster-processes.ts";

/** A new cluster does not reach this term in its first elections. */
const RAISED_TERM = 6;

/** Returns the term in the header of a member's response. */
export async function termOf({ client }: ClusterMember): Promise<number> {
  const { header } = okOf(await client.unary(method("Maintenance", "Status"), {}));
  return Number(header.raft_term);
}

/** Transfers the leadership until the term is well above that of a new cluster. */
export function raiseTerm(cluster: ClusterProcesses): Promise<void> {
  return cluster.wait("a raised term", async () => {
    const leader = await cluster.waitForLeader();
    if ((await termOf(leader)) >= RAISED_TERM) return true;
    const target = await cluster.members.find((member) => member !== leader).status();
    if (target === null) return false;
    await leader.client.unary(method("Maintenance", "MoveLeader"), { targetID: target.memberId });
    return false;
  });
}
