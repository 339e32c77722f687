/** The error in a member's status that names the members whose history differs from its own. */
import { hexId } from "../base/hex-id.ts";

const PREFIX = "etcdserver: this member's history has diverged from that of members ";

export function divergenceText(memberIds: readonly bigint[]): string {
  return PREFIX + memberIds.map(hexId).join(", ");
}

/** Returns the members that the errors of a status name as diverged. */
export function divergedIdsOf(errors: readonly string[]): bigint[] {
  const ids = errors.find((text) => text.startsWith(PREFIX))?.slice(PREFIX.length);
  return ids?.match(/\b[0-9a-f]+\b/g)?.map((id) => BigInt(`0x${id}`)) ?? [];
}
