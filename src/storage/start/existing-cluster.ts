/**
 * Decides whether a new member may start, from the answers of running members. The cluster must not
 * know it as a member that ran before. If it joins, the cluster's members must match its settings.
 * The errors have etcd's texts, except for `checkNeverStarted`.
 */

import { goQuoteList } from "../../base/go-quote-text.ts";
import { printedCommand, UNKNOWN_ENDPOINTS } from "../../base/printed-command.ts";
import { hexId, type Member } from "../../state/cluster/index.ts";
import { StartProblem } from "./start-problem.ts";

/** A cluster as described by one of its members. */
export interface RemoteCluster {
  readonly clusterId: bigint;
  readonly members: readonly Member[];
  /**
   * Cluster version reported by each of the other members, or the error of the request. Absent if
   * all are known to have this version.
   */
  readonly versions?: ReadonlyMap<bigint, string | { readonly error: string }>;
  /** The URLs with addresses instead of host names, for those where both differ. */
  readonly addresses?: ReadonlyMap<string, string>;
  /** The error of a failed lookup of one of those host names. */
  readonly resolveError?: string | undefined;
  /**
   * One of the members, if those that answered run the real etcd; absent if any of them runs cairn.
   */
  readonly etcdMember?: EtcdMember | undefined;
}

export interface EtcdMember {
  readonly peerUrl: string;
  readonly version: string;
}

export type Warn = (message: string, fields: Record<string, unknown>) => void;

/**
 * Refuses to join members of the real etcd, which a member of cairn cannot talk to. It would count
 * as a voter that is always down, and a second one could cost the cluster its majority.
 */
export function checkNotEtcd(ownUrls: readonly string[], remote: RemoteCluster | undefined): void {
  if (remote?.etcdMember === undefined) return;
  const { peerUrl, version } = remote.etcdMember;
  const self = remote.members.find(({ peerUrls }) => peerUrls.some((url) => ownUrls.includes(url)));
  const endpoints = remote.members.flatMap((member) => (member === self ? [] : member.clientUrls));
  const next =
    self === undefined
      ? ""
      : ` The cluster counts this member as a voter that is down. Start etcd ${version} here with ` +
        "the same flags, or remove the member: " +
        `etcdctl --endpoints=${endpoints.join()} member remove ${hexId(self.id)}.`;
  throw new StartProblem(
    `${peerUrl} runs etcd ${version}, and cairn cannot be a member of the same cluster. ` +
      `Nothing was written to the data directory.${next} To move from etcd to cairn, see ` +
      "`cairn follow --help`",
  );
}

const MOUNT_QUESTION = "Is its volume mounted, and are --data-dir and --wal-dir correct?";

/** Throws if another member knows this one as a member that ran before. */
export function checkNotBootstrapped(self: bigint, remote: RemoteCluster | undefined): void {
  const known = remote?.members.find(({ id }) => id === self);
  if (known === undefined || known.clientUrls.length === 0) return;
  throw alreadyBootstrapped(known);
}

/** Returns the error, which begins with etcd's words. */
export function alreadyBootstrapped({ id, name, peerUrls }: Member): StartProblem {
  const replace = `cairn ctl member replace ${hexId(id)} --peer-urls=${peerUrls.join()} --name=${name}`;
  return new StartProblem(
    `member ${hexId(id)} has already been bootstrapped: its write-ahead log is missing. ${MOUNT_QUESTION} ` +
      `If the log is lost, run ${printedCommand(replace, UNKNOWN_ENDPOINTS)}, ` +
      "then start it with an empty data directory and --initial-cluster-state=existing",
  );
}

/**
 * Refuses a member that ran before and has lost its log. It has forgotten its votes and the entries
 * that it acknowledged, but the others still count on both. So it could help to elect a leader that
 * lacks acknowledged writes. etcd accepts such a member.
 */
export function checkNeverStarted(self: bigint, remote: RemoteCluster): void {
  const { name, clientUrls, peerUrls } = remote.members.find(({ id }) => id === self)!;
  if (name === "" && clientUrls.length === 0) return;
  const id = hexId(self);
  const replace = `cairn ctl member replace ${id} --peer-urls=${peerUrls.join()}`;
  throw new StartProblem(
    `member ${id} (${name}) of this cluster has run before, but its write-ahead log ` +
      `is missing. ${MOUNT_QUESTION} ` +
      "That log records the member's votes and acknowledged writes, so " +
      "rejoining under the same ID could lose data. If the log is lost, replace the member with a new " +
      `member: run ${printedCommand(replace, UNKNOWN_ENDPOINTS)}, ` +
      `and start it with an empty data directory. If ` +
      `its database still exists, cairn util repair --from-peers --name=${name} --data-dir=DIR does all of this`,
  );
}

/**
 * Matches the members of the running cluster with those of the settings by their URLs. Returns the
 * cluster's id for `name`.
 */
export function idInExistingCluster(
  named: readonly Member[],
  name: string,
  remote: RemoteCluster,
): bigint {
  if (named.length !== remote.members.length) refuseMatch(remote, "member count is unequal");
  let self = 0n;
  for (const member of remote.members) {
    let problem = "";
    let owner: string | null = null;
    for (const candidate of named) {
      problem = difference(member.peerUrls, candidate.peerUrls, remote.addresses);
      if (problem !== "") continue;
      owner = candidate.name;
      break;
    }
    if (owner === null) {
      const urls = member.peerUrls.join(" ");
      const found = `no match found for existing member (${hexId(member.id)}, [${urls}])`;
      refuseMatch(
        remote,
        `PeerURLs: ${found}, last resolver error (${remote.resolveError ?? problem})`,
      );
    }
    if (owner === name) self = member.id;
  }
  // Two members with the same addresses could both match one name.
  if (self === 0n) refuseMatch(remote, `PeerURLs: no match found for ${name}`);
  return self;
}

function refuseMatch(remote: RemoteCluster, why: string): never {
  throw new StartProblem(`error validating peerURLs ${clusterText(remote)}: ${why}`);
}

/** Returns "" if both lists lead to the same addresses, or a text with the difference. */
function difference(
  theirs: readonly string[],
  ours: readonly string[],
  addresses: ReadonlyMap<string, string> = new Map(),
): string {
  if (theirs.length !== ours.length) {
    return `len(${goQuoteList(theirs)}) != len(${goQuoteList(ours)})`;
  }
  const resolved = (urls: readonly string[]): string[] =>
    urls.map((url) => addresses.get(url) ?? url).sort();
  if ([...theirs].sort().join() === ours.join()) return "";
  const a = resolved(theirs);
  const b = resolved(ours);
  const at = a.findIndex((url, i) => url !== b[i]);
  return at < 0 ? "" : `resolved urls: "${a[at]}" != "${b[at]}"`;
}

/** Formats the cluster like Go prints etcd's structure. */
function clusterText({ clusterId, members }: RemoteCluster): string {
  const rows = members.map(({ id, peerUrls, isLearner, name, clientUrls }) => {
    const raft = `RaftAttributes:{PeerURLs:[${peerUrls.join(" ")}] IsLearner:${isLearner}}`;
    const attributes = `Attributes:{Name:${name} ClientURLs:[${clientUrls.join(" ")}]}`;
    return `&{ID:${hexId(id)} ${raft} ${attributes}}`;
  });
  return `{ClusterID:${hexId(clusterId)} Members:[${rows.join(" ")}] RemovedMemberIDs:[]}`;
}

/** Oldest cluster version that may be joined, as in etcd. */
const MINIMUM = [3, 0] as const;

/**
 * Returns the error for a program that is older than its cluster's version, because the log could
 * hold entries that it does not know. Null if it may start.
 */
export function versionProblem(clusterVersion: string, ownVersion: string): StartProblem | null {
  const agreed = parseVersion(clusterVersion);
  if (agreed === null || !isLess(parseVersion(ownVersion)!, agreed)) return null;
  return new StartProblem(
    "invalid downgrade; server version is lower than determined cluster version " +
      `(${ownVersion} < ${clusterVersion})`,
  );
}

/** Throws if the cluster's version is newer than this member's, or if no member has reported it. */
export function checkVersions(
  self: bigint,
  remote: RemoteCluster,
  ownVersion: string,
  warn: Warn,
): void {
  if (remote.versions === undefined) return;
  const own = parseVersion(ownVersion)!;
  let isAnyCompatible = false;
  const errors: string[] = [];
  for (const [member, version] of remote.versions) {
    if (member === self) continue;
    if (typeof version !== "string") {
      warn("failed to get version", { "remote-member-id": hexId(member), error: version.error });
      errors.push(version.error);
      continue;
    }
    const theirs = parseVersion(version);
    const fields = {
      "remote-member-id": hexId(member),
      "remote-member-cluster-version": version,
    };
    if (theirs === null) {
      warn("failed to parse cluster version of remote member", fields);
      continue;
    }
    const isTooLow = isLess(theirs, MINIMUM);
    if (isTooLow || isLess(own, theirs)) {
      const why = isTooLow ? "too low" : "too high";
      const limits = {
        "minimum-cluster-version-supported": `${MINIMUM.join(".")}.0`,
        "local-member-version": ownVersion,
      };
      warn(`cluster version of remote member is not compatible; ${why}`, { ...fields, ...limits });
      throw new StartProblem("incompatible with current running cluster");
    }
    isAnyCompatible = true;
  }
  if (isAnyCompatible) return;
  throw new StartProblem(
    errors.length === 0
      ? "incompatible with current running cluster"
      : `cannot fetch the cluster version from peer urls: ${errors.join("; ")}`,
  );
}

type Version = readonly [number, number];

function parseVersion(text: string): Version | null {
  const found = /^(\d{1,6})\.(\d{1,6})\.\d{1,6}/.exec(text);
  return found === null ? null : [Number(found[1]), Number(found[2])];
}

function isLess(a: Version, b: Version): boolean {
  return a[0] !== b[0] ? a[0] < b[0] : a[1] < b[1];
}
