/**
 * Asks running members about their cluster, once, before a member without a log starts. A member of
 * a new cluster only probes whether anybody knows it, and repeats that check later (first-meeting.ts).
 * A joining member needs the responses, so it waits longer.
 */

import { BunClock } from "../../io/bun/index.ts";
import type { RootLogger } from "../../io/bun/log/index.ts";
import type { Logger } from "../../io/index.ts";
import { fetchPeerPage, type PeerPage, type PeerPageFailure } from "../../peer/index.ts";
import type { EtcdMember, RemoteCluster } from "../../server/index.ts";
import { decodeMember, type Member, parseInitialCluster } from "../../state/cluster/index.ts";
import { tlsFilesOf } from "../options-of-config.ts";
import type { Config } from "../settings/flag-table.ts";
import { PROBE_TIMEOUT_MS, startupTimeoutMs } from "./peer-timeouts.ts";
import { type HostLookup, resolveDifferences, retryingLookup } from "./resolved-url.ts";

const OK = 200;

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
 * have old data. A member that does not respond is skipped with a warning, because the cluster may
 * need this member to regain its quorum.
 */
async function withOwnHistory(
  { fetch, ownUrls, timeoutMs, logger }: RemoteQuestion,
  { clusterId, members }: RemoteCluster,
): Promise<readonly Member[]> {
  const self = members.find(({ peerUrls }) => peerUrls.some((url) => ownUrls.includes(url)));
  if (self === undefined || self.name !== "") return members;
  const urls = members.filter((each) => each !== self).flatMap(({ peerUrls }) => peerUrls);
  const pages = await Promise.all(urls.map((url) => fetch(url, "/members", timeoutMs)));
  for (const [at, page] of pages.entries()) {
    const cluster = "error" in page ? page : readCluster(page);
    if ("error" in cluster) {
      const fields = { address: `${urls[at]}/members`, error: cluster.error };
      logger.warn("failed to check whether this member has run before", fields);
      continue;
    }
    const known = cluster.members.find(({ id }) => id === self.id);
    if (cluster.clusterId !== clusterId || known === undefined || known.name === "") continue;
    return members.map((each) => (each === self ? known : each));
  }
  return members;
}

async function fetchMembers(
  { state, otherUrls, fetch, logger }: RemoteQuestion,
  timeoutMs: number,
): Promise<RemoteCluster | undefined> {
  // In a new cluster the other members usually start at the same time and cannot answer yet.
  const warn = state === "existing" ? logger.warn : logger.debug;
  for (const url of [...otherUrls].sort()) {
    const page = await fetch(url, "/members", timeoutMs);
    if ("error" in page) {
      warn("failed to get cluster response", { address: `${url}/members`, error: page.error });
      continue;
    }
    const cluster = readCluster(page);
    if (!("problem" in cluster)) return cluster;
    warn(cluster.problem, { address: `${url}/members`, error: cluster.error });
  }
  return undefined;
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

/** Asks all other members at the same time, because some may be down. */
function fetchVersions(
  { fetch, ownUrls }: RemoteQuestion,
  members: readonly Member[],
  timeoutMs: number,
): Promise<VersionAnswer[]> {
  const others = members.filter(({ peerUrls }) => !peerUrls.some((url) => ownUrls.includes(url)));
  return Promise.all(
    others.map(async ({ id, peerUrls }) => ({
      member: id,
      version: await fetchVersion(fetch, peerUrls, timeoutMs),
    })),
  );
}

/** Returns the versions from the first URL that responds, or the last error. */
export async function fetchVersion(
  fetch: RemoteQuestion["fetch"],
  urls: readonly string[],
  timeoutMs: number,
): Promise<PeerVersion | PeerPageFailure> {
  let error = "the member has no peer URL";
  for (const url of urls) {
    const page = await fetch(url, "/version", timeoutMs);
    if ("error" in page || page.status !== OK) {
      error = "error" in page ? page.error : `GET ${url}/version: status ${page.status}`;
      continue;
    }
    const field = (name: string): string | undefined =>
      new RegExp(`"${name}"\\s*:\\s*"([^"]*)"`).exec(page.body)?.[1];
    return {
      peerUrl: url,
      server: field("etcdserver") ?? "",
      cluster: field("etcdcluster") ?? "",
      isCairn: field("cairn") !== undefined,
    };
  }
  return { error };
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
  return {
    state: config["initial-cluster-state"],
    ownUrls: byName.get(config.name) ?? [],
    otherUrls: others.flatMap(([, urls]) => urls),
    timeoutMs: startupTimeoutMs(config),
    fetch: (url, path, timeoutMs) => fetchPeerPage(url, path, tlsFiles, timeoutMs),
    lookup: retryingLookup(new BunClock(), logger),
    logger,
  };
}
