/**
 * Keeps a member from converting etcd's data directory while the other members still run etcd.
 * cairn and etcd cannot be in one cluster, so a rolling image change would stall at the converted
 * member, and etcd could not start from its directory when the change is rolled back.
 */

import { majorityOf } from "../../base/majority.ts";
import { BunClock } from "../../io/bun/index.ts";
import { type Clock, type Logger, pause } from "../../io/index.ts";
import { fetchPeerPage } from "../../peer/index.ts";
import type { Member } from "../../state/cluster/index.ts";
import { type EtcdCluster, type EtcdMember, StartProblem } from "../../storage/index.ts";
import { tlsFilesOf } from "../options-of-config.ts";
import type { Config } from "../settings/flag-table.ts";
import { startupTimeoutMs } from "./peer-timeouts.ts";
import { fetchVersion, type RemoteQuestion, readCluster } from "./remote-cluster.ts";

const RETRY_MS = 1000;
/**
 * Time for which the check is retried while a quorum may be running unnoticed. etcd rejects a new pod until
 * DNS returns its address, and Kubernetes caches DNS responses for 30 seconds.
 */
const RETRY_FOR_MS = 30_000;

export interface PeerProbe {
  readonly fetch: RemoteQuestion["fetch"];
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** What runs at a member's URLs. Only a refused connection proves that the member is stopped. */
type PeerState = EtcdMember | "cairn" | "stopped" | UnknownState;

interface UnknownState {
  readonly error: string;
  /** Whether the member has returned this cluster's member list, but not its version. */
  readonly isRunning: boolean;
}

/** Runs the check with the member's settings. A forced new cluster has no other members. */
export async function checkEtcdPeers(
  cluster: EtcdCluster,
  config: Config,
  logger: Logger,
): Promise<void> {
  if (config["force-new-cluster"]) return;
  const tlsFiles = tlsFilesOf(config, "peer");
  await checkEtcdStopped(cluster, {
    fetch: (url, path, timeoutMs) => fetchPeerPage(url, path, tlsFiles, timeoutMs),
    timeoutMs: startupTimeoutMs(config),
    clock: new BunClock(),
    logger,
  });
}

/** Resolves when the directory may be converted. Throws StartProblem. */
export async function checkEtcdStopped(cluster: EtcdCluster, probe: PeerProbe): Promise<void> {
  const voters = cluster.members.filter(({ isLearner }) => !isLearner);
  const others = voters.filter(({ id }) => id !== cluster.memberId);
  const quorum = majorityOf(voters.length);
  const deadlineMs = probe.clock.monotonicMs() + RETRY_FOR_MS;
  for (let attempt = 1; others.length > 0; attempt++) {
    const moved = Promise.withResolvers<null>();
    let cairnCount = 0;
    const query = async (member: Member): Promise<PeerState> => {
      const state = await stateOf(member, cluster, probe);
      // If this member completes a quorum of cairn, converting it finishes a move that has begun.
      if (state === "cairn" && ++cairnCount + voters.length - others.length >= quorum) {
        moved.resolve(null);
      }
      return state;
    };
    // In every other case a slow member could change the result, and a conversion cannot be undone.
    const states = await Promise.race([moved.promise, Promise.all(others.map(query))]);
    if (states === null) return;
    const etcd = states.find((state) => typeof state === "object" && "version" in state);
    if (etcd !== undefined) throw stillRunning(etcd);
    const unknown = states.filter(isUnknown);
    const running = unknown.find(({ isRunning }) => isRunning);
    if (running === undefined && unknown.length < Math.min(quorum, others.length)) return;
    const fields = {
      "peer-urls": others.flatMap(({ peerUrls }, at) => (isUnknown(states[at]!) ? peerUrls : [])),
      error: unknown.map(({ error }) => error).join("; "),
    };
    if (probe.clock.monotonicMs() >= deadlineMs) {
      if (running !== undefined) throw versionUnknown(running);
      probe.logger.warn("the other members are unreachable; assuming that etcd is stopped", fields);
      return;
    }
    if (attempt === 1) probe.logger.info("checking that the other members have stopped", fields);
    await pause(probe.clock, RETRY_MS);
  }
}

function isUnknown(state: PeerState): state is UnknownState {
  return typeof state === "object" && "error" in state;
}

async function stateOf(
  { peerUrls }: Member,
  { clusterId }: EtcdCluster,
  { fetch, timeoutMs }: PeerProbe,
): Promise<PeerState> {
  let state: PeerState = "stopped";
  for (const url of peerUrls) {
    const page = await fetch(url, "/members", timeoutMs);
    if ("error" in page && page.error.endsWith("connection refused")) continue;
    const found = "error" in page ? page : readCluster(page);
    if ("error" in found) {
      state = { error: found.error, isRunning: false };
      continue;
    }
    if (found.clusterId !== clusterId) continue;
    const version = await fetchVersion(fetch, url, timeoutMs);
    if ("error" in version) return { error: version.error, isRunning: true };
    if (version.isCairn) return "cairn";
    if (version.server !== "") return { peerUrl: url, version: version.server };
    state = { error: `GET ${url}/version: the response has no version`, isRunning: false };
  }
  return state;
}

function versionUnknown({ error }: UnknownState): StartProblem {
  return new StartProblem(
    `cannot check whether a running member still runs etcd: ${error}. ` +
      "The data directory was not converted",
  );
}

function stillRunning({ peerUrl, version }: EtcdMember): StartProblem {
  return new StartProblem(
    `${peerUrl} still runs etcd ${version}, and cairn cannot replace etcd one member at a time. ` +
      "The data directory was not converted, so etcd can be started here again. To move to cairn, " +
      "stop all members and then start all of them with cairn, or see `cairn follow --help`",
  );
}
