/** Opens the listeners of a member: clients, HTTP only, metrics, peers. */
import { GRPC_OVERHEAD_BYTES } from "../../api/index.ts";
import type { Counter } from "../../base/metrics.ts";
import {
  ByteBudget,
  bindMethods,
  type EndedConnections,
  type FetchHandler,
  GrpcHealth,
  GrpcServer,
  inflateGzip,
  jsonBytesMax,
  Listener,
  type ListenerOptions,
  OutputPool,
} from "../../http/index.ts";
import type { RootLogger } from "../../io/bun/log/index.ts";
import type { Clock } from "../../io/index.ts";
import { parsePeerUrl } from "../../peer/index.ts";
import type { MemberEdge } from "../../server/index.ts";
import { parseInitialCluster } from "../../state/cluster/index.ts";
import { memberMetrics } from "../monitoring/member-metrics.ts";
import { keepaliveOf, limitsOf } from "../options-of-config.ts";
import { ClusterReader } from "../overview/cluster-reader.ts";
import type { Config } from "../settings/flag-table.ts";
import { sharedPorts } from "../settings/urls.ts";
import type { EdgeParts } from "./edge-parts.ts";
import { latePages } from "./late-pages.ts";
import type { PeerSide } from "./peer-side.ts";
import type { MemberCertificates } from "./prepare-tls.ts";

/**
 * Connection limit of each peer URL. Even the largest cluster needs far fewer, and a flood of peer
 * connections must not use up the file descriptors for clients.
 */
export const PEER_CONNECTIONS_MAX = 1000;
const PEER_HEADER_TIMEOUT_MS_MIN = 10_000;

/** Members send their first headers immediately, so the timeout is much shorter than for clients. */
export function peerHeaderTimeoutMs(config: Config): number {
  return Math.max(PEER_HEADER_TIMEOUT_MS_MIN, config["raft-read-timeout"]);
}

export interface Edges {
  readonly certificates: MemberCertificates;
  readonly grpc: GrpcServer;
  readonly client: FetchHandler;
  readonly metrics: FetchHandler;
  readonly overdueListUses: Counter;
  readonly ended: EndedConnections;
}

export function makeEdges(parts: EdgeParts): Edges {
  const { config, member, certificates, clock, tracing } = parts;
  const services = member.api;
  const health = new GrpcHealth((context) => member.refuse(context));
  const messageBytesMax = () => messageBytesMaxOf(member);
  const metrics = memberMetrics(member, parts.transport, certificates, config, tracing);
  const { durations } = metrics;
  const tracer = tracing?.tracer ?? null;
  const { slowCalls } = member;
  const grpc = new GrpcServer({
    clock,
    methods: [...bindMethods(services), ...health.methods()],
    inflate: inflateGzip,
    background: member.background,
    policy: member.policy,
    messageBytesMax,
    tracer,
    slowCalls,
    ...(durations === null
      ? {}
      : { onHandled: (method, _code, seconds) => durations.observe(method, seconds) }),
  });
  const { overdueListUses, ended } = metrics;
  return {
    grpc,
    certificates,
    overdueListUses,
    ended,
    ...latePages({
      ...parts,
      // The cluster reader also answers the other members, whatever this one serves to clients.
      cluster: new ClusterReader(parts),
      messageBytesMax,
      callCounters: grpc.counters,
      healthCounters: metrics.probes,
      renderMetrics: metrics.renderer(grpc.counters),
    }),
  };
}

/** Computed for each call, because the cluster can change the limit while members run. */
function messageBytesMaxOf(member: MemberEdge): number {
  return member.requestBytesMax() + GRPC_OVERHEAD_BYTES;
}

export type MemberListener = Pick<
  Listener,
  "address" | "idleMs" | "openEarly" | "start" | "stop" | "refuseClients"
>;

export interface MemberListeners {
  readonly peer: readonly MemberListener[];
  /** Listeners for probes and metrics only. They answer even if the member has no leader. */
  readonly metrics: readonly MemberListener[];
  /** Listeners for clients, including those for HTTP only. */
  readonly client: readonly MemberListener[];
}

/** Process-wide resources that the listeners use. */
interface ProcessParts {
  /** See `MemberHost.sockets`. */
  readonly sockets: readonly number[];
  readonly clock: Clock;
  readonly log: RootLogger;
  readonly connectionsMax: number;
}

export function makeListeners(
  config: Config,
  member: MemberEdge,
  peers: PeerSide,
  edges: Edges,
  { clock, log, connectionsMax, sockets }: ProcessParts,
): MemberListeners {
  const common = {
    connectionsMax,
    reusePort: config["socket-reuse-port"],
    clock,
    background: member.background,
    logger: log.named("http/listener"),
    limits: limitsOf(config),
    keepalive: keepaliveOf(config),
    pool: poolWithin(member.memory),
    overdueListUses: edges.overdueListUses,
    ended: edges.ended,
    certificateCheckMs: config["certificate-check-interval"],
  };
  const { client: clientTls, peer: peerTls } = edges.certificates;
  const open = (url: string, extra: Partial<ListenerOptions>) =>
    new Listener({ ...common, url, ...extra });
  const client = clientTls === undefined ? {} : { tls: clientTls };
  const peer = peerTls === undefined ? {} : { tls: peerTls };
  const apart = config["listen-client-http-urls"];
  const webSocket = config["enable-grpc-gateway"]
    ? { webSocketBytesMax: () => jsonBytesMax(messageBytesMaxOf(member)) }
    : {};
  const http = { fetch: edges.client, ...webSocket };
  return {
    peer: config["listen-peer-urls"].map((url) =>
      open(url, {
        ...peer,
        ...peers.listen(member, edges.client),
        name: "peer",
        memberHosts: () => peerHostsOf(config, member),
        connectionsMax: Math.min(connectionsMax, PEER_CONNECTIONS_MAX),
        headerTimeoutMs: peerHeaderTimeoutMs(config),
      }),
    ),
    metrics: config["listen-metrics-urls"].map((url) =>
      open(url, { ...client, fetch: edges.metrics }),
    ),
    client: [
      ...sharedPorts(config["listen-client-urls"]).map(({ url, alsoPlain }, position) =>
        open(url, {
          ...client,
          descriptor: sockets[position],
          alsoPlain,
          grpc: edges.grpc,
          ...(apart.length === 0 ? http : {}),
        }),
      ),
      ...sharedPorts(apart).map(({ url, alsoPlain }) =>
        open(url, { ...client, ...http, alsoPlain }),
      ),
    ],
  };
}

/** Hosts of all members. Before the member list is known, they come from the settings. */
export function peerHostsOf(config: Config, member: MemberEdge | null): string[] {
  const known = member?.state.membership.members().flatMap(({ peerUrls }) => peerUrls) ?? [];
  const given = [...parseInitialCluster(config["initial-cluster"]).values()].flat();
  // A self-managed founder applies again after it was removed.
  const urls = known.length > 0 && !config["self-managed"] ? known : [...known, ...given];
  return urls.flatMap((url) => parsePeerUrl(url)?.host ?? []);
}

/** Limits the data queued for clients to the member's shares of memory. */
function poolWithin(memory: MemberEdge["memory"]): OutputPool {
  const { answerBytes, requestBytes } = memory.shares;
  const pool = new OutputPool(new ByteBudget(answerBytes), new ByteBudget(requestBytes));
  const onRefusal = (bytes: number) => memory.noteRefusal(bytes);
  pool.answers.onRefusal = onRefusal;
  pool.requests.onRefusal = onRefusal;
  memory.onShares((shares) => {
    pool.answers.resize(shares.answerBytes);
    pool.requests.resize(shares.requestBytes);
  });
  return pool;
}
