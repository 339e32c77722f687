/**
 * Collects the data for all checks from a cluster. A member that does not answer is recorded, not
 * an error.
 */
import {
  type ClusterOverview,
  diagnostics,
  type MemberStatus,
} from "../../../api/answers/index.ts";
import {
  divergedIdsOf,
  EtcdError,
  GrpcCode,
  type SpaceUse,
  type StatusResponse,
  type TopReport,
} from "../../../api/index.ts";
import { hexId } from "../../../base/hex-id.ts";
import {
  type ClusterFacts,
  type EndpointView,
  latenciesOf,
  type MemberFacts,
  type MemberReport,
} from "../../../inspect/doctor/index.ts";
import { onlyWith } from "../endpoint-commands.ts";
import { type MemberPage, memberPage } from "../member-page.ts";
import { errorText, isLostAnswer, type Session } from "../session.ts";
import { MetricsPage } from "./metrics-page.ts";

const SYNCS = "etcd_disk_wal_fsync_duration_seconds";
const ROUND_TRIPS = "etcd_network_peer_round_trip_time_seconds";

/**
 * Collects the facts, and adds a sentence to `unchecked` for each source that cannot be read. Throws
 * the client's error if no endpoint answers.
 */
export async function clusterFacts(session: Session, unchecked: string[]): Promise<ClusterFacts> {
  const { client, bounded, context } = session;
  // The member list of a single member is enough, and available without a majority.
  const list = await client.cluster.memberList({ linearizable: false }, bounded);
  const advertised = list.members.flatMap(({ clientURLs }) => clientURLs.slice(0, 1));
  const responders = new Map<string, bigint>();
  const views = viewsOf(session, [...new Set([...session.endpoints, ...advertised])], responders);
  const members = await Promise.all(
    list.members.map(async ({ ID: id, name, isLearner, clientURLs }) => {
      const [first, ...others] = clientURLs;
      const found = { id, name, isLearner, endpoint: first ?? "" };
      const answers = await answersOf(session, id, first, unchecked);
      if (answers.problem === null) return { ...found, ...answers };
      await views;
      const given = session.endpoints.filter(
        (each) => each !== first && responders.get(each) === id,
      );
      // Other URLs are tried only if that is quick, which it is not for a member that is down.
      for (const endpoint of answers.isOtherMember ? [...given, ...others] : given) {
        const again = await answersOf(session, id, endpoint, unchecked);
        if (again.problem === null) return { ...found, endpoint, ...again };
      }
      return { ...found, ...answers };
    }),
  );
  const alive = members.find(({ problem }) => problem === null)?.endpoint;
  const [alarms, auth, hasQuorum, downIds] = await Promise.all([
    orNull(client.maintenance.alarm({}, bounded)),
    isAuthEnabled(session),
    quorumOf(session),
    members.every(({ problem }) => problem === null) ? [] : downIdsOf(session, members),
  ]);
  if (alarms === null) unchecked.push("The alarms could not be read.");
  if (auth === null) unchecked.push("Whether authentication is enabled could not be read.");
  await views;
  for (const endpoint of session.endpoints) {
    // A member that does not respond has a finding, and its endpoint needs no note.
    if (responders.has(endpoint) || members.some(({ problem }) => problem !== null)) continue;
    unchecked.push(`${endpoint} did not respond, so it was not compared with the other endpoints.`);
  }
  return {
    nowMs: context.clock.wallMs(),
    views: await views,
    members,
    isOfEtcd: members.some(({ isLearner, isOfEtcd }) => !isLearner && isOfEtcd),
    alarms: alarms?.alarms ?? [],
    hasQuorum,
    awaitsRestore:
      members.some(({ report }) => report?.keys === 0) && (await awaitsRestore(session)),
    downIds,
    isAuthEnabled: auth,
    isAskedAnonymously: !client.options.tls?.cert,
    space: alive === undefined ? [] : await spaceOf(session, alive),
  };
}

function awaitsRestore({ client, bounded }: Session): Promise<boolean> {
  return client.kv.range({ key: Uint8Array.of(0), serializable: true }, bounded).then(
    () => false,
    (error) => error instanceof EtcdError && error.message.includes("--await-restore"),
  );
}

/** Returns null if the cluster does not say. Only a cluster with authentication denies the request. */
function isAuthEnabled({ client, bounded }: Session): Promise<boolean | null> {
  return client.auth.authStatus({}, bounded).then(
    ({ enabled }) => enabled,
    (error) =>
      error instanceof EtcdError && error.code === GrpcCode.PermissionDenied ? true : null,
  );
}

/**
 * Leaves out the endpoints that do not respond, and proxies that report no cluster ID. Records in `responders` which
 * member responded at each endpoint.
 */
async function viewsOf(
  session: Session,
  endpoints: readonly string[],
  responders: Map<string, bigint>,
): Promise<EndpointView[]> {
  const viewOf = (endpoint: string): Promise<EndpointView> =>
    onlyWith(session, endpoint, async ({ maintenance, cluster }) => {
      const { header, leader } = await maintenance.status({}, session.bounded);
      responders.set(endpoint, header?.member_id ?? 0n);
      const list = await cluster.memberList({ linearizable: false }, session.bounded);
      const memberIds = list.members.map(({ ID }) => ID);
      return { endpoint, clusterId: header?.cluster_id ?? 0n, leader, memberIds };
    });
  const views = await Promise.all(endpoints.map((endpoint) => orNull(viewOf(endpoint))));
  return views.filter((view) => view !== null).filter(({ clusterId }) => clusterId !== 0n);
}

/** Asks through the given endpoints, which may be the only way to the cluster from here. */
async function quorumOf({ client, bounded }: Session): Promise<boolean | null> {
  const list = await orNull(client.cluster.memberList({ linearizable: true }, bounded));
  const status = await orNull(client.maintenance.status({}, bounded));
  // etcd 3.4 ignores `linearizable`, so the list alone proves nothing.
  if (status?.leader === 0n) return false;
  return list === null ? null : true;
}

/** Returns the members that the cluster itself cannot reach, or null if it does not report them. */
async function downIdsOf(
  session: Session,
  members: readonly MemberFacts[],
): Promise<bigint[] | null> {
  for (const endpoint of session.endpoints) {
    const { status, text } = await memberPage(session, endpoint, "/cluster");
    if (status !== 200) continue;
    const { members: seen } = JSON.parse(text) as ClusterOverview;
    // A frozen member keeps its connections for a while, so only a member that reported its state is running.
    const running = seen.filter(({ version }) => version !== undefined).map(({ id }) => id);
    return members.map(({ id }) => id).filter((id) => !running.includes(hexId(id)));
  }
  return null;
}

interface MemberResult extends Pick<MemberFacts, "problem" | "report"> {
  readonly isOfEtcd?: boolean;
  /** Whether another member responded, as happens if several advertise localhost or a load balancer. */
  readonly isOtherMember?: boolean;
}

async function answersOf(
  session: Session,
  id: bigint,
  endpoint: string | undefined,
  unchecked: string[],
): Promise<MemberResult> {
  if (endpoint === undefined) return { problem: "it has never started", report: null };
  try {
    const { status, isCutOff, isUpToDate } = await onlyWith(session, endpoint, (client) =>
      statusOf({ ...session, client }),
    );
    const vars = await memberPage(session, endpoint, "/debug/vars?check-archive");
    const page = await memberPage(session, endpoint, "/metrics");
    const metrics = new MetricsPage(page.text);
    // A load balancer may send each request to a different member.
    const responders = [
      hexId(status.header?.member_id || id),
      ...metrics.byLabel("etcd_server_id").keys(),
    ];
    const other = responders.find((each) => each !== hexId(id));
    if (other !== undefined) {
      return { problem: `this URL leads to member ${other}`, report: null, isOtherMember: true };
    }
    if (page.status !== 200) {
      const reason = page.status === 0 ? page.text : `HTTP status ${page.status}`;
      const consequence = "so its disk, memory, network and archive were not checked";
      unchecked.push(`The metrics of ${endpoint} could not be read (${reason}), ${consequence}.`);
    } else if (vars.status !== 200) {
      unchecked.push(`The settings of ${endpoint} could not be read, so they were not checked.`);
    }
    const clockAheadMs = aheadMs(page, session.context.clock.wallMs());
    const isOfEtcd = page.status === 200 && metrics.value("cairn_disk_stalled_seconds") === null;
    const own = memberStatusOf(await memberPage(session, endpoint, "/status"));
    const management = own && (own.management ?? null);
    const variables = variablesOf(vars);
    const report = reportOf(status, metrics, variables.settings ?? {});
    if (vars.status === 200 && page.status === 200 && !isOfEtcd && !variables.diagnostics) {
      const unknown = "its cluster-wide settings and its access to the archive are unknown";
      unchecked.push(`The member at ${endpoint} runs an earlier release, so ${unknown}.`);
    }
    const version = versionOf(status.version, await memberPage(session, endpoint, "/version"));
    return {
      problem: null,
      report: {
        ...report,
        version,
        clockAheadMs,
        isCutOff,
        isUpToDate,
        diagnostics: diagnostics.safeParse(variables.diagnostics).data,
        management,
        peerProblems: own?.peerProblems,
      },
      isOfEtcd,
    };
  } catch (error) {
    return { problem: session.failures.get(endpoint) ?? errorText(error), report: null };
  }
}

/** A member that only receives messages reports a leader, so a request has to show that it also reaches one. */
async function statusOf({
  client,
  bounded,
}: Session): Promise<{ status: StatusResponse; isCutOff: boolean; isUpToDate: boolean }> {
  const status = await client.maintenance.status({}, bounded);
  if (status.leader === 0n || status.isLearner)
    return { status, isCutOff: false, isUpToDate: false };
  return client.cluster.memberList({ linearizable: true }, bounded).then(
    // etcd 3.4 ignores `linearizable`.
    () => ({ status, isCutOff: false, isUpToDate: !status.version.startsWith("3.4.") }),
    (error) => ({ status, isCutOff: isLostAnswer(error), isUpToDate: false }),
  );
}

function breakdownOf(metrics: MetricsPage): MemberReport["space"] {
  const kinds = metrics.byLabel("cairn_space_bytes");
  if (kinds.size === 0) return undefined;
  const bytesOf = (kind: string): number => kinds.get(kind) ?? 0;
  return {
    liveBytes: bytesOf("live"),
    historyBytes: bytesOf("history"),
    leaseBytes: bytesOf("lease"),
    otherBytes: bytesOf("other"),
    pinnedBytes: bytesOf("pinned"),
    logBytes: bytesOf("log"),
  };
}

/** Members of etcd tell less than those of cairn. What a member does not tell is taken for good. */
export function reportOf(
  status: StatusResponse,
  metrics: MetricsPage,
  settings: Readonly<Record<string, unknown>>,
): Omit<MemberReport, "clockAheadMs" | "isCutOff"> {
  const number = (name: string, other = 0) => metrics.value(name) ?? other;
  const limits = metrics.byLabel("cairn_prefix_quota_limit_bytes");
  const used = metrics.byLabel("cairn_prefix_quota_used_bytes");
  const archiveDigest = settings["archive-digest"];
  return {
    version: status.version,
    leader: status.leader,
    appliedIndex: status.raftAppliedIndex,
    inUseBytes: status.dbSizeInUse,
    quotaBytes: status.dbSizeQuota || number("etcd_server_quota_backend_bytes"),
    reclaimableBytes: number("cairn_compact_when_full_reclaimable_bytes"),
    space: breakdownOf(metrics),
    isDiskFull: number("cairn_disk_full") === 1,
    compactedWhenFullSeconds: number("cairn_compact_when_full_last_timestamp_seconds"),
    prefixQuotas: [...limits].map(([prefix, limitBytes]) => ({
      prefix,
      limitBytes,
      usedBytes: used.get(prefix) ?? 0,
    })),
    revision: number("etcd_debugging_mvcc_current_revision"),
    compactRevision: number("etcd_debugging_mvcc_compact_revision"),
    keys: number("etcd_debugging_mvcc_keys_total"),
    isMemoryFull: number("cairn_memory_full") === 1,
    corruption: status.errors.find((text) => text.includes("corrupt database file")) ?? null,
    divergedIds: divergedIdsOf(status.errors),
    diskFreeBytes: metrics.value("cairn_disk_free_bytes") ?? undefined,
    stalledSeconds: number("cairn_disk_stalled_seconds"),
    ...latenciesOf(metrics.histograms(SYNCS)[0], metrics.histograms(ROUND_TRIPS)),
    heartbeatMs: Number(settings["heartbeat-interval"] ?? 100),
    openFiles: number("process_open_fds"),
    openFilesMax: number("process_max_fds", Number.POSITIVE_INFINITY),
    pendingEvents: number("etcd_debugging_mvcc_pending_events_total"),
    hasUnusableTlsFiles: number("cairn_tls_reload_failed") === 1,
    expiries: status.expiries,
    archive: {
      lagSeconds: number("cairn_archive_lag_seconds"),
      proofAgeSeconds: number("cairn_archive_proof_age_seconds"),
      hasProofFailed: number("cairn_archive_proof_failed") === 1,
      isApart: number("cairn_archive_apart") === 1,
      lacksObjects: number("cairn_archive_objects_missing") === 1,
      isRetentionStalled: number("cairn_archive_retention_stalled") === 1,
      isNotCurrent: number("cairn_archive_timeline_not_current") === 1,
    },
    archiveDigest: typeof archiveDigest === "string" ? archiveDigest : undefined,
    isSynced: settings["unsafe-no-fsync"] !== true,
  };
}

/**
 * Returns the clock difference. The page gives whole seconds, so the member's clock may be up to a
 * second ahead of the shown time.
 */
function aheadMs({ dateMs }: MemberPage, nowMs: number): number {
  if (dateMs === null) return 0;
  if (dateMs > nowMs) return dateMs - nowMs;
  return Math.min(0, dateMs + 1000 - nowMs);
}

/** Adds the release of cairn, because several releases implement the same version of etcd's API. */
export function versionOf(apiVersion: string, { text }: Pick<MemberPage, "text">): string {
  const release = /"cairn":"([\w.+-]+)"/.exec(text)?.[1];
  return release === undefined ? apiVersion : `${apiVersion} (cairn ${release})`;
}

function memberStatusOf({ status, text }: MemberPage): MemberStatus | undefined {
  if (status !== 200 || !text.includes('"connectedVoters"')) return undefined;
  return JSON.parse(text) as MemberStatus;
}

function variablesOf({ status, text }: MemberPage): {
  settings?: Record<string, unknown>;
  diagnostics?: unknown;
} {
  return status === 200 ? JSON.parse(text) : {};
}

async function spaceOf(session: Session, endpoint: string): Promise<readonly SpaceUse[]> {
  const { status, text } = await memberPage(session, endpoint, "/debug/top");
  return status === 200 ? (JSON.parse(text) as TopReport).space : [];
}

/** Returns null for a request that fails because there is no leader or the user is not root. */
async function orNull<T>(answer: Promise<T>): Promise<T | null> {
  try {
    return await answer;
  } catch {
    return null;
  }
}
