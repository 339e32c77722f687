/** Builds the first log of a self-managed member that founds, joins or wakes a cluster. */
import { encoded, encodeSettingSetRequest } from "../../api/index.ts";
import type { NewDigest } from "../../io/index.ts";
import { ENTRY_COMMAND, ENTRY_MEMBERSHIP, type Entry } from "../../raft/index.ts";
import type { Identity } from "../../self-managed/index.ts";
import { CLUSTER_SIZE, clusterIdOf } from "../../state/cluster/index.ts";
import {
  CommandKind,
  encodeCommand,
  encodeMembershipEntry,
  type MemberChange,
} from "../../state/machine/index.ts";
import { EMPTY_BEGINNING } from "../../wal/index.ts";
import type { ContinuedState } from "./continue-cluster.ts";
import { type FirstStart, others } from "./first-start.ts";

/** Origin of a command that no member has proposed. 0 would mark it as an entry of etcd. */
const FOUNDING_ORIGIN = 1;

/** All founders begin with the same committed entries, which add them and set the size. */
export function foundingStart(
  memberId: bigint,
  founders: readonly Identity[],
  newDigest: NewDigest,
): FirstStart {
  const ids = founders.map(({ id }) => id);
  const size = encoded(encodeSettingSetRequest, { name: CLUSTER_SIZE, value: String(ids.length) });
  const sizeCommand = encodeCommand(CommandKind.clusterSizeSet, FOUNDING_ORIGIN, 0, "", 0, size);
  const entries = [
    ...founders.map((founder) => change("add-voter", founder)),
    { kind: ENTRY_COMMAND, data: sizeCommand },
  ].map((entry, at) => ({ ...entry, term: 1, index: at + 1 }));
  return {
    metadata: { memberId, clusterId: clusterIdOf(newDigest, ids) },
    beginning: { entries, hardState: { term: 1, vote: 0n, commit: entries.length } },
    remotes: others(founders, memberId),
  };
}

export function joiningStart(
  memberId: bigint,
  clusterId: bigint,
  members: readonly Identity[],
): FirstStart {
  const remotes = others(members, memberId);
  return { metadata: { memberId, clusterId }, beginning: EMPTY_BEGINNING, remotes };
}

/**
 * Returns the entries that replace all members of a restored state by `self`. It is added first, because
 * the last voter cannot be removed, and gets its URLs last, because an old member may have the same.
 */
export function wakingEntries(
  self: Identity,
  members: readonly Identity[],
  { appliedIndex, appliedTerm }: ContinuedState,
): Entry[] {
  return [
    change("add-voter", { ...self, peerUrls: [] }),
    ...members.map((member) => change("remove", member)),
    change("update", self),
  ].map((entry, at) => ({ ...entry, term: appliedTerm + 1, index: appliedIndex + at + 1 }));
}

function change(
  kind: MemberChange,
  { id, name, peerUrls }: Identity,
): Pick<Entry, "kind" | "data"> {
  const member = { id, name, peerUrls, clientUrls: [], isLearner: false };
  const entry = { change: kind, member, learnersMax: 0, origin: 0, requestId: 0 };
  return { kind: ENTRY_MEMBERSHIP, data: encodeMembershipEntry(entry) };
}
