import type { Member } from "../../state/cluster/index.ts";

/**
 * Returns the members to request a database from, or none if no other member has ever started. A
 * member that was only added has no data, and a corrupt member cannot send it any.
 */
export function repairPeers(members: readonly Member[], memberId: bigint): Member[] {
  const others = members.filter(({ id }) => id !== memberId);
  return others.some(({ name }) => name !== "") ? others : [];
}
