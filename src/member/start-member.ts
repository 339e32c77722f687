/**
 * The steps of one start, which `supervisor.ts` runs: checks, storage, log, services, listeners, in
 * this order. Only this file connects the server with the real clock, disk and network.
 */
import { byteSizeText } from "../base/byte-size.ts";
import { memberPaths } from "../base/member-paths.ts";
import type { Listener } from "../http/index.ts";
import { BunClock, openFilesMax } from "../io/bun/index.ts";
import type { RootLogger } from "../io/bun/log/index.ts";
import type { LogFields } from "../io/index.ts";
import {
  Member,
  type MemberEdge,
  type MemberOptions,
  StartProblem,
  waitForDatabase,
} from "../server/index.ts";
import type { MemberArchive } from "./archive/archive-member.ts";
import { unmarkArchived } from "./archive/backlog-file.ts";
import { stopWhenIdle } from "./archive/idle-exit.ts";
import { initialPeerProblem } from "./cluster/initial-cluster.ts";
import { withDiscoveredMembers } from "./cluster/prepare-cluster.ts";
import { retryingLookup } from "./cluster/resolved-url.ts";
import { prepareDataDirectory } from "./data/data-directory.ts";
import { PlannedStart } from "./data/follow-plan.ts";
import { readMarkers } from "./data/markers.ts";
import type { MemberLocks } from "./data/member-locks.ts";
import { openTracing } from "./monitoring/open-tracing.ts";
import { startFields } from "./monitoring/start-fields.ts";
import { makeEdges, makeListeners } from "./network/listeners.ts";
import type { FindPeers, PeerSide } from "./network/peer-side.ts";
import { expiriesOf, type PreparedTls, prepareTls } from "./network/prepare-tls.ts";
import { memberOptions } from "./options-of-config.ts";
import { type MemberHost, RunningMember } from "./running-member.ts";
import { warnOfPlatform } from "./runtime/platform-warning.ts";
import type { ManagedStart } from "./self-managed/managed-start.ts";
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

/** A start whose settings are checked. */
export interface Start extends PreparedTls {
  readonly host: MemberHost;
  readonly peers: PeerSide;
  readonly options: MemberOptions;
  /** Null without --self-managed. */
  readonly managed: ManagedStart | null;
  /** Null without --archive, and for a follower of etcd. */
  readonly archive: MemberArchive | null;
  readonly planned: PlannedStart;
  readonly connectionsMax: number;
}

/** Adds the discovered members to the settings, and finishes a cutover from etcd that was interrupted. */
export async function completeConfig(given: Config, log: RootLogger): Promise<Config> {
  const config = unlessProblem(await withDiscoveredMembers(given, log));
  const { followsEtcd, isCutOver } = readMarkers(config["data-dir"]);
  return followsEtcd && isCutOver ? { ...config, "force-new-cluster": true } : config;
}

/** Checks the settings, finds the peers, and connects the start plan with what it needs. */
export async function prepareStart(
  given: Config,
  host: MemberHost,
  findPeers: FindPeers,
  locks: MemberLocks,
  onRemoved: () => void,
): Promise<Start> {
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
      onRemoved,
    }),
  );
  const paths = memberPaths(plain.dataDirectory, plain.walDirectory);
  const guarded = { ...plain, disk: locks.guard(plain.disk, paths) };
  log.info("starting an etcd server", startFields(config, guarded));
  warnOfPlatform(process.platform, log);
  const options = managed?.manage(guarded) ?? guarded;
  // A follower's log is etcd's, and its flags do not name the cluster that it will become.
  const isFollower = peers.settings.followsEtcd === true;
  if (isFollower && config.archive !== "") log.info("archiving begins after the cutover");
  const archiving =
    config.archive === "" || isFollower ? null : await import("./archive/archive-member.ts");
  const archive = archiving && new archiving.MemberArchive(config, options, host);
  const isMisplaced = !isFollower && readMarkers(config["data-dir"]).followsEtcd;
  const planned = new PlannedStart(options, {
    followerDirectory: isMisplaced ? config["data-dir"] : undefined,
    waitForFiles: () => waitForDatabase(options, paths),
    beforeConversion: peers.beforeTakeover,
    openEntrance: () => managed!.openEntrance(guarded, () => archive?.open()),
    closeEntrance: () => managed?.closeEntrance(),
    openArchive: () => archive?.beginTakeover(),
  });
  return { config, certificates, host, peers, options, managed, archive, planned, connectionsMax };
}

/** Starts an opened member. Returns true when it serves clients or was replaced, and false if it is stopping. */
export async function serve(
  { config, host, peers, archive }: Start,
  running: RunningMember,
): Promise<boolean> {
  const { log } = host;
  const { member, listeners } = running;
  // Listen for peers first, because a member needs them to become ready. Serve probes as well, or
  // a supervisor would restart the waiting member again and again.
  const early = [...listeners.peer, ...listeners.metrics];
  await Promise.all(early.map((listener) => listener.start()));
  announceListeners(config, member.memberId, log);
  for (const listener of listeners.client) listener.openEarly(EARLY_OPENING_MS);
  await peers.meet?.(member.edge);
  running.archive = archive?.attach(running) ?? null;
  const isReady = await becomeReady(peers, running);
  if (running.isStopping) return false;
  unmarkArchived(member.options);
  // Clients are admitted only now: the log is replayed and this member's own entries are applied.
  const { client } = running.listeners;
  await Promise.all(client.map((listener) => listener.start()));
  if (!isReady) return true;
  running.isServingClients = true;
  stopWhenIdle(running, config["idle-exit"], member.options.clock, log, host.stopped);
  announce(config, client, log);
  return true;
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
export function openMember(
  { config, certificates, host, peers, connectionsMax }: Start,
  options: MemberOptions,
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
  peers.opened(member.edge, () => {
    const served = Promise.withResolvers<void>();
    running.end({ kind: "cut-over", served });
    return served.promise;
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
