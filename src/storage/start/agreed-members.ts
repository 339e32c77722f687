/**
 * Corrects the members in the database by those that raft agreed on. Raft's members follow from the
 * newest snapshot file and the membership entries after it in the log. Without such a file, the log
 * begins with its first entry and holds all changes. If both differ, raft is right, because the
 * other members count this one's vote by what was agreed. Some versions of etcd left databases in
 * which voters are called learners (etcd#19557); a member that believed them would refuse writes or
 * decide alone. Called at a start, before the database's members are used.
 */

import type { Disk, Logger } from "../../io/index.ts";
import {
  correctMembers,
  type Member,
  type Membership,
  MemberTable,
} from "../../state/cluster/index.ts";
import { applyMembership, decodeMembershipEntry } from "../../state/machine/index.ts";
import {
  membershipEntriesAfter,
  newestSnapshotFile,
  type RaftSnapshot,
  seemsWithoutMembershipChange,
  type WalMetadata,
} from "../../wal/index.ts";
import { membersAfter } from "./members-after.ts";
import { DamagedFiles } from "./start-problem.ts";

export interface AgreedMembersParts {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly snapshotDirectory: string;
  readonly walDirectory: string;
  readonly metadata: WalMetadata;
  readonly membership: Membership;
  /** Last entry whose effects the database holds. */
  readonly appliedIndex: number;
  /** True if this member is about to be added to a database that lacks it, as by --force-new-cluster. */
  readonly isBeingAdded?: boolean | undefined;
}

/**
 * Corrects the database's members. Returns the index of the newest snapshot file, or 0. Throws
 * DiskError, and StartProblem if the database has no member in common with the log.
 */
export function correctByLog(parts: AgreedMembersParts): number {
  const { membership, logger } = parts;
  const snapshot = newestSnapshot(parts);
  const agreed = snapshot === null ? membersOfWholeLog(parts) : agreedMembers(parts, snapshot);
  if (isOfAnotherCluster(parts, agreed)) {
    throw new DamagedFiles(
      `the database in ${parts.snapshotDirectory} belongs to another cluster: it has no member in ` +
        "common with the write-ahead log. Put this member's own database back, fetch one with " +
        "`cairn util repair --from-peers --replace=database`, or restore a snapshot",
    );
  }
  if (agreed !== null) {
    const gone = membership.members().filter(({ id }) => !agreed.has(id));
    const removedIds = [...membership.removedIds(), ...gone.map(({ id }) => id)];
    correctMembers(membership, { members: [...agreed.values()], removedIds }, logger);
  }
  return snapshot?.index ?? 0;
}

function isOfAnotherCluster(
  { membership, metadata: { memberId }, isBeingAdded }: AgreedMembersParts,
  agreed: ReadonlyMap<bigint, Member> | null,
): boolean {
  const stored = membership.members();
  if (stored.length === 0 || membership.isRemoved(memberId)) return false;
  if (agreed === null && isBeingAdded === true) return false;
  // A member that joins applies earlier changes before its own addition.
  return !stored.some(({ id }) => id === memberId || agreed?.has(id) === true);
}

function newestSnapshot(parts: AgreedMembersParts): RaftSnapshot | null {
  const { disk, logger, snapshotDirectory, metadata, appliedIndex } = parts;
  // Files of another member, or newer than the database, say nothing about the database.
  const { snapshot, broken } = newestSnapshotFile(disk, snapshotDirectory, (found) => {
    const { memberId, clusterId, index } = found;
    const isOwn = memberId === metadata.memberId && clusterId === metadata.clusterId;
    return isOwn && index <= appliedIndex;
  });
  for (const { file, reason } of broken) {
    const fields = { path: `${snapshotDirectory}/${file}`, error: reason };
    logger.warn(
      "added the suffix .broken to a corrupt snapshot file; falling back to the previous snapshot",
      fields,
    );
  }
  return snapshot;
}

/**
 * Returns the members as of the applied index, with their peer URLs, or null if the log does not
 * begin with its first entry.
 */
function membersOfWholeLog(parts: AgreedMembersParts): Map<bigint, Member> | null {
  const { disk, walDirectory, appliedIndex } = parts;
  const entries = membershipEntriesAfter(disk, walDirectory, { index: 0, term: 0 });
  const table = new MemberTable();
  for (const { index, data } of entries ?? []) {
    const request = index <= appliedIndex ? decodeMembershipEntry(data) : null;
    if (request !== null) applyMembership(table, request);
  }
  // Without voters, the log is not complete.
  if (table.members().every(({ isLearner }) => isLearner)) return null;
  // Names and client URLs are set by commands, which only the database has.
  const attributes = { name: "", clientUrls: [] };
  return new Map(table.members().map((member) => [member.id, { ...member, ...attributes }]));
}

/**
 * Returns the members as of the applied index, or null if the log has no record of the changes
 * since the snapshot. Names and URLs are taken from the database.
 */
function agreedMembers(
  { disk, walDirectory, membership, appliedIndex }: AgreedMembersParts,
  snapshot: RaftSnapshot,
): Map<bigint, Member> | null {
  const { voters, learners } = snapshot.configuration;
  const before = [
    ...voters.map((id) => named(id, false)),
    ...learners.map((id) => named(id, true)),
  ];
  // Usually the database agrees and nothing has changed since. Then the log is not read in full.
  const isStored =
    before.length === membership.members().length &&
    before.every(({ id, isLearner }) => membership.member(id)?.isLearner === isLearner);
  const isUnchanged = () =>
    isStored && seemsWithoutMembershipChange(disk, walDirectory, snapshot.index, appliedIndex);
  if (snapshot.index === appliedIndex || isUnchanged()) {
    return new Map(before.map((member) => [member.id, member]));
  }
  const entries = membershipEntriesAfter(disk, walDirectory, snapshot);
  if (entries === null) return null;
  const agreed = membersAfter(
    before,
    entries.filter(({ index }) => index <= appliedIndex),
  );
  for (const [id, { isLearner }] of agreed) {
    const isStored = membership.member(id) !== undefined;
    // The state machine refused this addition when the entry was applied.
    if (!isStored && !before.some((each) => each.id === id)) agreed.delete(id);
    else agreed.set(id, named(id, isLearner));
  }
  return agreed;
}

function named(id: bigint, isLearner: boolean): Member {
  return { id, isLearner, name: "", peerUrls: [], clientUrls: [] };
}
