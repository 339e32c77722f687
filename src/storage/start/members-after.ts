/** Applies membership entries to a list of members, without the database. */

import { ENTRY_MEMBERSHIP, type Entry } from "../../raft/index.ts";
import type { Member } from "../../state/cluster/index.ts";
import { decodeMembershipEntry } from "../../state/machine/index.ts";

/**
 * Returns the members after these entries. It includes additions that the state machine refuses,
 * because of their peer URLs or too many learners.
 */
export function membersAfter(
  before: readonly Member[],
  entries: readonly Entry[],
): Map<bigint, Member> {
  const members = new Map(before.map((member) => [member.id, member]));
  const removed = new Set<bigint>();
  for (const { kind, data } of entries) {
    const entry = kind === ENTRY_MEMBERSHIP ? decodeMembershipEntry(data) : null;
    if (entry === null || removed.has(entry.member.id)) continue;
    const { change, member } = entry;
    const known = members.get(member.id);
    if (change === "remove" && known !== undefined && !isLastVoter(members, known)) {
      members.delete(member.id);
      removed.add(member.id);
    } else if (change === "promote" && known) {
      members.set(member.id, { ...known, isLearner: false });
    } else if (change.startsWith("add-") && !known) {
      members.set(member.id, member);
    }
  }
  return members;
}

/**
 * The state machine never removes the last voter, because nobody could decide anything afterwards.
 */
function isLastVoter(members: ReadonlyMap<bigint, Member>, member: Member): boolean {
  if (member.isLearner) return false;
  return [...members.values()].every(({ id, isLearner }) => isLearner || id === member.id);
}
