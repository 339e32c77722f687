/**
 * Reads a snapshot's metadata for raft from the database file itself, so that metadata and contents
 * always match.
 */
import { ascending } from "../../base/ascending.ts";
import { utf8Text } from "../../base/bytes.ts";
import type { Configuration, SnapshotMetadata } from "../../raft/index.ts";
import { type AgreedMembers, decodeMember, type Member } from "../../state/cluster/index.ts";

/** One state of a database: this member's own snapshot, or an image that another member sent. */
export interface DatabaseState {
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  forEach(
    bucket: "members" | "members_removed",
    visit: (key: Uint8Array, value: Uint8Array) => void,
  ): void;
}

export function snapshotMetadataOf(state: DatabaseState): SnapshotMetadata {
  const { appliedIndex: index, appliedTerm: term } = state;
  return { index, term, configuration: configurationOf(storedMembersOf(state).members) };
}

export function storedMembersOf(state: Pick<DatabaseState, "forEach">): AgreedMembers {
  const members: Member[] = [];
  state.forEach("members", (_key, value) => {
    const member = decodeMember(utf8Text(value));
    if (member !== undefined) members.push(member);
  });
  const removedIds: bigint[] = [];
  state.forEach("members_removed", (key) => removedIds.push(BigInt(`0x${utf8Text(key)}`)));
  return { members, removedIds };
}

/** Returns raft's view of the members. */
export function configurationOf(members: readonly Member[]): Configuration {
  const idsOf = (isLearner: boolean): bigint[] =>
    members
      .filter((member) => member.isLearner === isLearner)
      .map(({ id }) => id)
      .sort(ascending);
  return { voters: idsOf(false), learners: idsOf(true) };
}

export function sameConfiguration(one: Configuration, other: Configuration): boolean {
  return one.voters.join() === other.voters.join() && one.learners.join() === other.learners.join();
}
