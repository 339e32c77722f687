/**
 * Asks running members about their cluster, once, before a member without a log starts. A member of
 * a new cluster only probes whether anybody knows it, and repeats that check later (first-meeting.ts).
 * A joining member needs the responses, so it waits longer.
 */

import { majorityOf } from "../../base/majority.ts";
import { BunClock } from "../../io/bun/index.ts";
import type { RootLogger } from "../../io/bun/log/index.ts";
import type { Clock, Logger } from "../../io/index.ts";
import { fetchPeerPage, type PeerPage, type PeerPageFailure } from "../../peer/index.ts";
import { decodeMember, type Member, parseInitialCluster } from "../../state/cluster/index.ts";
import type { EtcdMember, RemoteCluster } from "../../storage/index.ts";
import { tlsFilesOf } from "../options-of-config.ts";
import type { Config } from "../settings/flag-table.ts";
import { GracePeriod } from "./grace-period.ts";
import { PROBE_TIMEOUT_MS, startupTimeoutMs } from "./peer-timeouts.ts";
import { type HostLookup, resolveDifferences, retryingLookup } from "./resolved-url.ts";

const OK = 200;
const NO_RESPONSE = "failed to get cluster response";

export interface RemoteQuestion {
  readonly state: "new" | "existing";
  /** URLs of this member in the settings, which are not asked. */
  readonly ownUrls: readonly string[];
  /** URLs of all other members in the settings. */
  readonly otherUrls: readonly string[];
  /** Timeout for each request of a joining member. */
  readonly timeoutMs: number;
  readonly fetch: (
    url: string,
    path: string,
    timeoutMs: number,
  ) => Promise<PeerPage | PeerPageFailure>;
  readonly lookup: HostLookup;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Returns undefined when nobody answers with a cluster. The log has the reason if the answer is
 * needed.
 */
export async function askRemoteCluster(
  question: RemoteQuestion,
): Promise<RemoteCluster | undefined> {
  const isJoining = question.state === "existing";
  const timeoutMs = isJoining ? question.timeoutMs : PROBE_TIMEOUT_MS;
  const found = await fetchMembers(question, timeoutMs);
  if (found === undefined) return undefined;
  const [answers, members] = await Promise.all([
    fetchVersions(question, found.members, timeoutMs),
    isJoining ? withOwnHistory(question, found) : found.members,
  ]);
  const etcdMember = etcdAmong(answers);
  if (!isJoining || etcdMember !== undefined) return { ...found, etcdMember };
  const resolved = await resolveDifferences(
    members.flatMap((member) => member.peerUrls),
    [...question.ownUrls, ...question.otherUrls],
    question.lookup,
  );
  const versions = new Map(
    answers.map(({ member, version }) => [member, "error" in version ? version : version.cluster]),
  );
  return { ...found, ...resolved, members, versions };
}

/**
 * Checks all members for signs that this member ran before, because the one that answered first may
 * have old data. A quorum that includes this member is enough. A member that does not respond is
 * skipped with a warning, because the cluster may need this member to regain its quorum.
 */
async function withOwnHistory(
  { fetch, ownUrls, timeoutMs, clock, logger }: RemoteQuestion,
  { clusterId, members }: RemoteCluster,
): Promise<readonly Member[]> {
  const self = members.find(({ peerUrls }) => peerUrls.some((url) => ownUrls.includes(url)));
  if (self === undefined || self.name !== "") return members;
  const voters = members.filter(({ isLearner }) => !isLearner);
  const responded = new Set([self]);
  const grace = new GracePeriod(clock);
  const query = async (member: Member, url: string): Promise<RemoteCluster | NoCluster> => {
    const cluster = await fetchCluster(fetch, url, timeoutMs);
    if ("error" in cluster || cluster.clusterId !== clusterId) return cluster;
    responded.add(member);
    if (voters.filter((each) => responded.has(each)).length >= majorityOf(voters.length))
      grace.start();
    return cluster;
  };
  const requests = members
    .filter((member) => member !== self)
    .flatMap((member) =>
      member.peerUrls.map((url) => ({ url, response: grace.limit(url, query(member, url)) })),
    );
  for (const { url, response } of requests) {
    const cluster = await response;
    if ("error" in cluster) {
      const fields = { address: `${url}/members`, error: cluster.error };
      logger.warn("failed to check whether this member has run before", fields);
      continue;
    }
    const known = cluster.members.find(({ id }) => id === self.id);
    if (cluster.clusterId !== clusterId || known === undefined || known.name === "") continue;
    return members.map((each) => (each === self ? known : each));
  }
  return members;
}

/** Queries all URLs concurrently. One member list is enough; like etcd, it prefers the first URL in sorted order. */
async function fetchMembers(
  { state, otherUrls, fetch, clock, logger }: RemoteQuestion,
  timeoutMs: number,
): Promise<RemoteCluster | undefined> {
  // In a new cluster the other members usually start at the same time and cannot answer yet.
  const warn = state === "existing" ? logger.warn : logger.debug;
  const grace = new GracePeriod(clock);
  const query = async (url: string): Promise<RemoteCluster | NoCluster> => {
    const cluster = await fetchCluster(fetch, url, timeoutMs);
    if (!("error" in cluster)) grace.start();
    return cluster;
  };
  const requests = otherUrls
    .toSorted()
    .map((url) => ({ url, response: grace.limit(url, query(url)) }));
  for (const { url, response } of requests) {
    const cluster = await response;
    if (!("error" in cluster)) return cluster;
    const message = "problem" in cluster ? cluster.problem : NO_RESPONSE;
    warn(message, { address: `${url}/members`, error: cluster.error });
  }
  return undefined;
}

async function fetchCluster(
  fetch: RemoteQuestion["fetch"],
  url: string,
  timeoutMs: number,
): Promise<RemoteCluster | NoCluster> {
  const page = await fetch(url, "/members", timeoutMs);
  return "error" in page ? { problem: NO_RESPONSE, error: page.error } : readCluster(page);
}

interface NoCluster {
  readonly problem: string;
  readonly error: string;
}

/** Parses the /members page. */
export function readCluster({ status, headers, body }: PeerPage): RemoteCluster | NoCluster {
  const problem = "failed to unmarshal cluster response";
  if (status !== OK) return { problem, error: `status ${status}` };
  const members = readMembers(body);
  if (members === null) return { problem, error: "the response is not a list of members" };
  const id = headers.get("x-etcd-cluster-id") ?? "";
  if (!/^[0-9a-f]{1,16}$/i.test(id)) {
    return { problem: "failed to parse cluster ID", error: `"${id}" is not a valid ID` };
  }
  return { clusterId: BigInt(`0x${id}`), members };
}

/**
 * Parses the member list. Each member is parsed separately, because JSON.parse would round the
 * 64-bit ids.
 */
function readMembers(body: string): Member[] | null {
  const members: Member[] = [];
  for (const row of splitObjects(body) ?? [""]) {
    const member = decodeMember(row);
    if (member === undefined || member.id === 0n) return null;
    members.push(member);
  }
  return members.sort((a, b) => (a.id < b.id ? -1 : 1));
}

/**
 * Splits a JSON array of flat objects into the text of each object. Returns null for anything else.
 */
function splitObjects(text: string): string[] | null {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    return null;
  }
  if (!Array.isArray(parsed)) return null;
  const rows: string[] = [];
  let depth = 0;
  let start = 0;
  let isInText = false;
  for (let i = 0; i < text.length; i++) {
    const character = text[i];
    if (isInText) {
      if (character === "\\") i++;
      else if (character === '"') isInText = false;
    } else if (character === '"') isInText = true;
    else if (character === "{" && depth++ === 0) start = i;
    else if (character === "}" && --depth === 0) rows.push(text.slice(start, i + 1));
  }
  return rows.length === parsed.length ? rows : null;
}

interface VersionAnswer {
  readonly member: bigint;
  readonly version: PeerVersion | PeerPageFailure;
}

interface PeerVersion {
  readonly peerUrl: string;
  /** Versions of the program and of the cluster; "" if missing on the page. */
  readonly server: string;
  readonly cluster: string;
  readonly isCairn: boolean;
}

/** Queries all other members concurrently. One that knows the cluster version is enough. */
function fetchVersions(
  { fetch, ownUrls, clock }: RemoteQuestion,
  members: readonly Member[],
  timeoutMs: number,
): Promise<VersionAnswer[]> {
  const others = members.filter(({ peerUrls }) => !peerUrls.some((url) => ownUrls.includes(url)));
  const grace = new GracePeriod(clock);
  const query = async (url: string): Promise<PeerVersion | PeerPageFailure> => {
    const version = await fetchVersion(fetch, url, timeoutMs);
    // A cluster that has not decided its version yet reports "not_decided".
    if (!("error" in version) && /^\d/.test(version.cluster)) grace.start();
    return version;
  };
  return Promise.all(
    others.map(async ({ id, peerUrls }) => {
      const versions = await Promise.all(peerUrls.map((url) => grace.limit(url, query(url))));
      const version = versions.find((each) => !("error" in each)) ?? versions.at(-1);
      return { member: id, version: version ?? { error: "the member has no peer URL" } };
    }),
  );
}

export async function fetchVersion(
  fetch: RemoteQuestion["fetch"],
  url: string,
  timeoutMs: number,
): Promise<PeerVersion | PeerPageFailure> {
  const page = await fetch(url, "/version", timeoutMs);
  if ("error" in page) return page;
  if (page.status !== OK) return { error: `GET ${url}/version: status ${page.status}` };
  const field = (name: string): string | undefined =>
    new RegExp(`"${name}"\\s*:\\s*"([^"]*)"`).exec(page.body)?.[1];
  return {
    peerUrl: url,
    server: field("etcdserver") ?? "",
    cluster: field("etcdcluster") ?? "",
    isCairn: field("cairn") !== undefined,
  };
}

/**
 * Returns a member that runs etcd, if the cluster is one of etcd. Every cairn adds a field `cairn`
 * to /version, and one such member proves that the cluster runs cairn. A page without `etcdserver`
 * proves nothing, because a proxy may have written it.
 */
function etcdAmong(answers: readonly VersionAnswer[]): EtcdMember | undefined {
  const versions = answers.flatMap(({ version }) => ("error" in version ? [] : [version]));
  if (versions.some(({ isCairn }) => isCairn)) return undefined;
  const found = versions.find(({ server }) => server !== "");
  return found && { peerUrl: found.peerUrl, version: found.server };
}

/** Asks the other members in the settings about their cluster. */
export function remoteClusterOf(
  config: Config,
  log: RootLogger,
): Promise<RemoteCluster | undefined> {
  return askRemoteCluster(remoteQuery(config, log));
}

/** Fetches only the member list, for a caller that cannot continue without it. */
export function fetchMemberList(
  config: Config,
  log: RootLogger,
): Promise<RemoteCluster | undefined> {
  const query = remoteQuery(config, log);
  return fetchMembers(query, query.timeoutMs);
}

function remoteQuery(config: Config, log: RootLogger): RemoteQuestion {
  const byName = parseInitialCluster(config["initial-cluster"]);
  const tlsFiles = tlsFilesOf(config, "peer");
  const others = [...byName].filter(([name]) => name !== config.name);
  const logger = log.named("etcdserver");
  const clock = new BunClock();
  return {
    state: config["initial-cluster-state"],
    ownUrls: byName.get(config.name) ?? [],
    otherUrls: others.flatMap(([, urls]) => urls),
    timeoutMs: startupTimeoutMs(config),
    fetch: (url, path, timeoutMs) => fetchPeerPage(url, path, tlsFiles, timeoutMs),
    lookup: retryingLookup(clock, logger),
    clock,
    logger,
  };
}
