/**
 * Starts a member from its settings: checks, storage, log, services, listeners, in this order. Only
 * this file connects the server with the real clock, disk and network.
 */
import { byteSizeText } from "../base/byte-size.ts";
import { memberPaths } from "../base/member-paths.ts";
import { isCorruption } from "../database/index.ts";
import type { Listener } from "../http/index.ts";
import { BunClock, openFilesMax } from "../io/bun/index.ts";
import type { RootLogger } from "../io/bun/log/index.ts";
import { type LogFields, type ProcessMemory, pause } from "../io/index.ts";
import {
  Member,
  type MemberEdge,
  type MemberOptions,
  RemovedMember,
  ReplacedMember,
  StartProblem,
  takeOverEtcd,
  waitForDatabase,
} from "../server/index.ts";
import type { OpenedArchive } from "./archive/archive-member.ts";
import { stopWhenIdle } from "./archive/idle-exit.ts";
import { initialPeerProblem } from "./cluster/initial-cluster.ts";
import { withDiscoveredMembers } from "./cluster/prepare-cluster.ts";
import { retryingLookup } from "./cluster/resolved-url.ts";
import { prepareDataDirectory } from "./data/data-directory.ts";
import { CUT_OVER, FOLLOWS_ETCD, hasMark } from "./data/follow-mark.ts";
import { noRepairs, type RepairHistory, type Restart, SelfRepair } from "./data/self-repair.ts";
import { openTracing } from "./monitoring/open-tracing.ts";
import { startFields } from "./monitoring/start-fields.ts";
import { membersOfCairn } from "./network/cairn-peers.ts";
import { makeEdges, makeListeners } from "./network/listeners.ts";
import type { FindPeers, PeerSide } from "./network/peer-side.ts";
import { expiriesOf, type PreparedTls, prepareTls } from "./network/prepare-tls.ts";
import { memberOptions } from "./options-of-config.ts";
import { type MemberHost, RunningMember } from "./running-member.ts";
import { warnOfPlatform } from "./runtime/platform-warning.ts";
import { checkBinds } from "./settings/bind-check.ts";
import { ConfigProblem } from "./settings/config-problem.ts";
import type { Config } from "./settings/flag-table.ts";
import { isSecureUrl } from "./settings/urls.ts";

/** File descriptors reserved for the member itself; clients get the rest. The number is etcd's. */
const RESERVED_DESCRIPTORS = 150;

/**
 * Time after which a member that is not ready opens its client ports. Otherwise a supervisor that
 * probes them would never start the members that are missing for a quorum. During a normal restart
 * the ports stay closed, so that clients fail over at once.
 */
const EARLY_OPENING_MS = 3000;

/** Problem of the process or its certificates that keeps the member from listening. */
export class ListenerProblem extends StartProblem {
  override name = "ListenerProblem";
  readonly logLine: string;
  readonly fields: LogFields;

  constructor(logLine: string, fields: LogFields) {
    super(`${logLine}: ${JSON.stringify(fields)}`);
    this.logLine = logLine;
    this.fields = fields;
  }
}

/**
 * Starts a member of a cluster of cairns. Resolves when it serves clients, and never if it is
 * stopped before. After an error (StartProblem, or that of a file), files may still be open, so the
 * process or worker must end.
 */
export async function startMember(given: Config, host: MemberHost): Promise<RunningMember> {
  const config = unlessProblem(await withDiscoveredMembers(given, host.log));
  const dataDirectory = config["data-dir"];
  const isCutOver = hasMark(dataDirectory, FOLLOWS_ETCD) && hasMark(dataDirectory, CUT_OVER);
  const settings = isCutOver ? { ...config, "force-new-cluster": true } : config;
  return startWithPeers(settings, host, membersOfCairn);
}

/** Starts a member. `findPeers` finds the other members once the settings are checked. */
export async function startWithPeers(
  given: Config,
  host: MemberHost,
  findPeers: FindPeers,
  history: RepairHistory = noRepairs(),
): Promise<RunningMember> {
  const { log } = host;
  const connectionsMax = clientConnectionsMax();
  await checkStart(given, log, host.sockets ?? []);
  const prepared = prepareTls(given, new BunClock(), log);
  if ("failure" in prepared) {
    throw new ListenerProblem("listener failed", { error: prepared.failure });
  }
  const { config, certificates } = prepared;
  const managing = config["self-managed"] ? await import("./self-managed/managed-start.ts") : null;
  const managed = managing && new managing.ManagedStart(prepared, host);
  const ownPeers = await findPeers(config, certificates.peer, log);
  const peers = managed?.answerSurveys(ownPeers) ?? ownPeers;
  const plain = unlessProblem(
    memberOptions(config, log, peers.remoteCluster, {
      transport: peers.transport,
      onDiskFailure: host.fail,
      onRemoved: () => (managed ?? running).onRemoved(),
    }),
  );
  const paths = memberPaths(plain.dataDirectory, plain.walDirectory);
  const guarded = { ...plain, disk: history.lock.guard(plain.disk, paths) };
  log.info("starting an etcd server", startFields(config, guarded));
  warnOfPlatform(process.platform, log);
  waitForDatabase(guarded, paths.databasePath);
  await takeOverEtcd(guarded, peers.beforeTakeover);
  const options = (await managed?.enter(guarded)) ?? guarded;
  const restart = restarter(given, findPeers, options.memory);
  // A member in memory would lose its log with the restart.
  const canRepair = peers.identify !== undefined && !config["in-memory"];
  const repair = canRepair
    ? new SelfRepair({ config, options, host, peers, history, restart })
    : null;
  // A follower's log is etcd's, and its flags do not name the cluster that it will become.
  const isFollower = peers.settings?.followsEtcd === true;
  if (isFollower && config.archive !== "") log.info("archiving begins after the cutover");
  const archiving =
    config.archive === "" || isFollower ? null : await import("./archive/archive-member.ts");
  let opened: OpenedArchive | undefined;
  let running: RunningMember;
  try {
    opened = await archiving?.openArchive(config, options, host);
    const found = {
      ...options,
      takeEarlier: options.takeEarlier ?? opened?.takeEarlier,
      onCorruption: repair?.onCorruption,
      // The sockets of a supervisor cannot be opened again once they are closed.
      onSnapshotTooLarge: (host.sockets ?? []).length > 0 ? undefined : repair?.onSnapshotTooLarge,
      repairCount: history.count,
    };
    // A member that finds corruption while it opens its files closes them again.
    history.lock.hold();
    running = openMember(prepared, host, peers, found, connectionsMax);
  } catch (error) {
    const repaired =
      repair !== null && isCorruption(error) ? repair.repairStopped(error) : Promise.reject(error);
    return repaired.catch((failure: unknown) => {
      history.lock.release();
      const isOutdated = failure instanceof RemovedMember || failure instanceof ReplacedMember;
      if (managed === null || !isOutdated) throw failure;
      managed.setAside(options, failure.message);
      return restart(host, history);
    });
  }
  history.lock.release();
  const serving = serve(config, host, peers, running, opened);
  const watched = repair === null ? serving : repair.watch(running, serving);
  return managed?.watch(running, watched, restart, history, opened?.files ?? null) ?? watched;
}

/**
 * Returns the function that starts the next member of this process. It is created here, because a
 * closure in `startWithPeers` would keep the previous member alive while the next one loads.
 */
function restarter(given: Config, findPeers: FindPeers, memory: ProcessMemory): Restart {
  return async (host, history, isForced = false) => {
    // The callers still have the previous member on the stack.
    await pause(new BunClock(), 1);
    memory.collect();
    return startWithPeers({ ...given, "force-new-cluster": isForced }, host, findPeers, history);
  };
}

/** Starts an opened member, and resolves when it serves clients. */
async function serve(
  config: Config,
  host: MemberHost,
  peers: PeerSide,
  running: RunningMember,
  opened: OpenedArchive | undefined,
): Promise<RunningMember> {
  const { log } = host;
  const { member, listeners } = running;
  // Listen for peers first, because a member needs them to become ready. Serve probes as well, or
  // a supervisor would restart the waiting member again and again.
  const early = [...listeners.peer, ...listeners.metrics];
  await Promise.all(early.map((listener) => listener.start()));
  announceListeners(config, member.memberId, log);
  for (const listener of listeners.client) listener.openEarly(EARLY_OPENING_MS);
  await peers.meet?.(member.edge);
  running.archive = opened?.archive(running, host) ?? null;
  const isReady = await becomeReady(peers, running);
  // Clients are admitted only now: the log is replayed and this member's own entries are applied.
  const { client } = running.listeners;
  await Promise.all(client.map((listener) => listener.start()));
  if (!isReady) return running;
  running.isServingClients = true;
  const idleMs = config["idle-exit"];
  if (idleMs > 0) stopWhenIdle(running, idleMs, member.options.clock, log, host.stopped);
  announce(config, client, log);
  return running;
}

/** Returns false if another instance replaces the member first. It must still respond to probes then. */
function becomeReady(peers: PeerSide, { member, archive }: RunningMember): Promise<boolean> {
  const start = async (): Promise<boolean> => {
    await new Promise<void>((ready, refuse) => member.start(ready, refuse));
    await peers.ready(member.edge);
    await archive?.begin();
    await peers.admit?.();
    return true;
  };
  return archive === null ? start() : Promise.race([start(), archive.replaced.then(() => false)]);
}

/** Opens the member's files and builds its listeners. Nothing runs yet. */
function openMember(
  { config, certificates }: PreparedTls,
  host: MemberHost,
  peers: PeerSide,
  options: MemberOptions,
  connectionsMax: number,
): RunningMember {
  const { log } = host;
  const { clock } = options;
  const expiries = () => expiriesOf(certificates);
  const member = new Member({ ...options, ...peers.settings, expiries });
  log.info("bootstrap successfully");
  sayFreeSpace(config["bootstrap-defrag-threshold-megabytes"], member.edge, log);
  const tracing = openTracing(config, clock, log, host.traceAttributes);
  const edges = makeEdges({
    ...host,
    config,
    member: member.edge,
    transport: options.transport,
    certificates,
    clock,
    tracing,
    isServingClients: (): boolean => running.isServingClients,
  });
  const ownParts = { clock, log, connectionsMax, sockets: host.sockets ?? [] };
  const listeners = makeListeners(config, member.edge, peers, edges, ownParts);
  const running = new RunningMember(config, host, { member, listeners, tracing });
  peers.opened(member.edge, async () => {
    await running.stop(0);
    running.release();
  });
  host.opened(running);
  return running;
}

/**
 * Logs the free space in the database file. etcd defragments here, because it cannot serve at the
 * same time; cairn can.
 */
function sayFreeSpace(thresholdMegabytes: number, member: MemberEdge, log: RootLogger): void {
  if (thresholdMegabytes === 0) return;
  const { database } = member.state.storage;
  const [size, inUse] = [database.sizeBytes(), database.inUseBytes()];
  const threshold = thresholdMegabytes * 1024 * 1024;
  log.info("Skipping defragmentation", {
    "current-db-size-bytes": size,
    "current-db-size": byteSizeText(size),
    "current-db-size-in-use-bytes": inUse,
    "current-db-size-in-use": byteSizeText(inUse),
    "experimental-bootstrap-defrag-threshold-bytes": threshold,
    "experimental-bootstrap-defrag-threshold": byteSizeText(threshold),
    reason: "free space is reused while the member runs",
  });
}

/** Returns the number of connections that the process has file descriptors for. */
function clientConnectionsMax(): number {
  const limit = openFilesMax() ?? Number.POSITIVE_INFINITY;
  if (limit > RESERVED_DESCRIPTORS) return limit - RESERVED_DESCRIPTORS;
  throw new ListenerProblem("file descriptor limit of etcd process is too low; please set higher", {
    limit,
    "recommended-limit": RESERVED_DESCRIPTORS,
  });
}

async function checkStart(
  config: Config,
  log: RootLogger,
  sockets: readonly number[],
): Promise<void> {
  log.info("configuring peer listeners", { "listen-peer-urls": config["listen-peer-urls"] });
  log.info("configuring client listeners", { "listen-client-urls": config["listen-client-urls"] });
  unlessProblem(await initialPeerProblem(config, retryingLookup(new BunClock(), log)));
  unlessProblem(await checkBinds(config, sockets.length));
  if (config["in-memory"]) return;
  unlessProblem(prepareDataDirectory(config["data-dir"], log, config["initial-cluster-state"]));
}

function unlessProblem<T>(result: T | ConfigProblem): T {
  if (result instanceof ConfigProblem) throw new StartProblem(result.message);
  return result;
}

function announceListeners(config: Config, memberId: bigint, log: RootLogger): void {
  log.info("now serving peer/client/metrics", {
    "local-member-id": memberId,
    "initial-advertise-peer-urls": config["initial-advertise-peer-urls"],
    "listen-peer-urls": config["listen-peer-urls"],
    "advertise-client-urls": config["advertise-client-urls"],
    "listen-client-urls": config["listen-client-urls"],
    "listen-metrics-urls": config["listen-metrics-urls"],
  });
  for (const url of config["listen-peer-urls"]) {
    log.info("serving peer traffic", { address: url.replace(/^\w+:\/\//, "") });
  }
  for (const address of config["listen-metrics-urls"]) log.info("serving metrics", { address });
}

function announce(config: Config, listeners: readonly Listener[], log: RootLogger): void {
  log.info("ready to serve client requests");
  const apart = config["listen-client-http-urls"];
  const traffic = apart.length === 0 ? "grpc+http" : "grpc";
  const sayUrl = (url: string, kind: string): void => {
    const fields = { traffic: kind, address: url.replace(/^\w+:\/\//, "") };
    if (isSecureUrl(url)) log.info("serving client traffic securely", fields);
    else log.info("serving client traffic insecurely; this is strongly discouraged!", fields);
  };
  for (const url of config["listen-client-urls"]) sayUrl(url, traffic);
  for (const url of apart) sayUrl(url, "http");
  log.debug("listening", { addresses: listeners.map((listener) => listener.address) });
}
