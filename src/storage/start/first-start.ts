/**
 * Determines the initial state of a member without a log, from its settings and the answers of
 * running members. All members of a new cluster begin with the same entries, one for each member. A
 * joining member begins with its id alone, and the leader sends it the rest.
 */
import { CLUSTER_VERSION } from "../../base/version.ts";
import type { NewDigest } from "../../io/index.ts";
import type { PeerAddress } from "../../peer/index.ts";
import { ENTRY_MEMBERSHIP, type Entry } from "../../raft/index.ts";
import {
  initialClusterOf,
  initialClusterText,
  type Member,
  parseInitialCluster,
} from "../../state/cluster/index.ts";
import { encodeMembershipEntry } from "../../state/machine/index.ts";
import { EMPTY_BEGINNING, type WalBeginning, type WalMetadata } from "../../wal/index.ts";
import {
  checkNeverStarted,
  checkNotBootstrapped,
  checkNotEtcd,
  checkVersions,
  idInExistingCluster,
  type RemoteCluster,
  type Warn,
} from "./existing-cluster.ts";
import { StartProblem } from "./start-problem.ts";

export interface FirstStartSettings {
  readonly name: string;
  readonly initialPeerUrls: readonly string[];
  readonly initialCluster: string;
  readonly initialClusterState: "new" | "existing";
  readonly clusterToken: string;
  readonly newDigest: NewDigest;
  /** Answer of a running member. Joining an existing cluster needs one. */
  readonly remoteCluster?: RemoteCluster | undefined;
  /** Start that a self-managed member has agreed on with its peers. It replaces the other settings. */
  readonly agreedStart?: FirstStart | undefined;
}

export interface FirstStart {
  readonly metadata: WalMetadata;
  readonly beginning: WalBeginning;
  /** The other members. */
  readonly remotes: readonly PeerAddress[];
}

export function firstStart(settings: FirstStartSettings, warn: Warn): FirstStart {
  if (settings.agreedStart !== undefined) return settings.agreedStart;
  const byName = parseInitialCluster(settings.initialCluster);
  checkNotEtcd(byName.get(settings.name) ?? [], settings.remoteCluster);
  if (settings.initialClusterState === "new") return newCluster(settings, byName);
  return joining(settings, byName, warn);
}

type UrlsByName = ReadonlyMap<string, readonly string[]>;

function newCluster(settings: FirstStartSettings, byName: UrlsByName): FirstStart {
  const { name, initialPeerUrls } = settings;
  const own = ownUrls(byName, name);
  if (own.join() !== [...initialPeerUrls].sort().join()) {
    throw new StartProblem(
      `--initial-cluster has ${name}=${own.join()} but missing from ` +
        `--initial-advertise-peer-urls=${initialPeerUrls.join()}`,
    );
  }
  checkDuplicates(byName);
  const { clusterId, members } = initialClusterOf(
    byName,
    settings.clusterToken,
    settings.newDigest,
  );
  const self = members.find((member) => member.name === name)!;
  checkNotBootstrapped(self.id, settings.remoteCluster);
  return {
    metadata: { memberId: self.id, clusterId },
    beginning: newClusterLog(members),
    remotes: others(members, self.id),
  };
}

/**
 * Returns the log that all members of a new cluster start with: one committed entry for each
 * member.
 */
export function newClusterLog(members: readonly Member[]): WalBeginning {
  const entries = members.map(firstEntry);
  return { entries, hardState: { term: 1, vote: 0n, commit: entries.length } };
}

/**
 * Returns the entry that adds a member. It has no name, because members may know each other by
 * different names, as with DNS discovery, but the entries must be the same on all. A member
 * publishes its name when it starts.
 */
function firstEntry(member: Member, i: number): Entry {
  const data = encodeMembershipEntry({
    change: "add-voter",
    member: { ...member, name: "" },
    learnersMax: 0,
    origin: 0,
    requestId: 0,
  });
  return { term: 1, index: i + 1, kind: ENTRY_MEMBERSHIP, data };
}

function joining(settings: FirstStartSettings, byName: UrlsByName, warn: Warn): FirstStart {
  const { name, remoteCluster, clusterToken, newDigest } = settings;
  ownUrls(byName, name);
  checkDuplicates(byName);
  const failure = "cannot fetch cluster info from peer urls";
  if (remoteCluster === undefined) {
    throw new StartProblem(
      `${failure}: could not retrieve cluster information from the given URLs`,
    );
  }
  if (remoteCluster.members.length === 0) {
    throw new StartProblem(`${failure}: failed to get raft cluster member(s) from the given URLs`);
  }
  const named = initialClusterOf(byName, clusterToken, newDigest).members;
  const memberId = idInExistingCluster(named, name, remoteCluster);
  checkVersions(memberId, remoteCluster, CLUSTER_VERSION, warn);
  checkNeverStarted(memberId, remoteCluster);
  return {
    metadata: { memberId, clusterId: remoteCluster.clusterId },
    beginning: EMPTY_BEGINNING,
    remotes: others(remoteCluster.members, memberId),
  };
}

/** Refuses members with the same URLs, because their ids would be equal. */
function checkDuplicates(byName: UrlsByName): void {
  const all = [...byName.values()].flat();
  if (new Set(all).size === all.length) return;
  throw new StartProblem(`initial cluster ${initialClusterText(byName)} has duplicate url`);
}

function ownUrls(byName: UrlsByName, name: string): string[] {
  const own = byName.get(name);
  if (own !== undefined) return [...own].sort();
  throw new StartProblem(`couldn't find local name "${name}" in the initial cluster configuration`);
}

export function others(members: readonly PeerAddress[], self: bigint): PeerAddress[] {
  return members.filter(({ id }) => id !== self).map(({ id, peerUrls }) => ({ id, peerUrls }));
}
