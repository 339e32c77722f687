/** Metrics that are sampled when the page is requested. */

import type { MemberSample, MetricsSource, ProcessSample } from "../../api/index.ts";
import type { Family, MetricKind, MetricsRegistry, Sample } from "../../base/metrics.ts";
import { CAIRN_VERSION } from "../../base/version.ts";
import { prefixQuotaFamilies } from "./prefix-quotas.ts";

type Read<Source> = (sample: Source) => number | undefined;
type Row<Source> = readonly [name: string, kind: MetricKind, help: string, read: Read<Source>];

/** Names, kinds and meaning are etcd's, where some totals are gauges. */
const MEMBER_ROWS: readonly Row<MemberSample>[] = [
  ["etcd_server_has_leader", "gauge", "Whether this member has a leader.", (s) => +s.hasLeader],
  ["etcd_server_is_leader", "gauge", "Whether this member is the leader.", (s) => +s.isLeader],
  ["etcd_server_is_learner", "gauge", "Whether this member is a learner.", (s) => +s.isLearner],
  [
    "etcd_server_leader_changes_seen_total",
    "counter",
    "Leader changes that this member has seen.",
    (s) => s.leaderChangesTotal,
  ],
  [
    "etcd_server_proposals_committed_total",
    "gauge",
    "Index of the last committed log entry.",
    (s) => s.proposalsCommittedIndex,
  ],
  [
    "etcd_server_proposals_applied_total",
    "gauge",
    "Index of the last applied log entry.",
    (s) => s.proposalsAppliedIndex,
  ],
  [
    "etcd_server_proposals_pending",
    "gauge",
    "Proposals that are waiting to be applied.",
    (s) => s.proposalsPending,
  ],
  [
    "etcd_server_proposals_failed_total",
    "counter",
    "Proposals that failed.",
    (s) => s.proposalsFailedTotal,
  ],
  [
    "etcd_server_read_indexes_failed_total",
    "counter",
    "Linearizable reads that failed to obtain a read index.",
    (s) => s.readIndexesFailedTotal,
  ],
  [
    "etcd_server_slow_read_indexes_total",
    "counter",
    "Linearizable reads that were slow to obtain a read index.",
    (s) => s.slowReadIndexesTotal,
  ],
  [
    "etcd_server_slow_apply_total",
    "counter",
    "Requests that took longer than --warning-apply-duration to apply.",
    (s) => s.slowApplyTotal,
  ],
  [
    "etcd_server_heartbeat_send_failures_total",
    "counter",
    "Heartbeats that were sent late because the leader was overloaded.",
    (s) => s.heartbeatSendFailuresTotal,
  ],
  [
    "etcd_server_snapshot_apply_in_progress_total",
    "gauge",
    "Whether a received snapshot is being installed.",
    (s) => s.snapshotAppliesInProgress,
  ],
  ["cairn_cluster_voters", "gauge", "Number of voting members.", (s) => s.voterCount],
  [
    "cairn_witness_ready",
    "gauge",
    "Whether the witness works, and lets either voter continue alone. Present on each of two voters with --witness.",
    (s) => (s.isWitnessReady === undefined ? undefined : Number(s.isWitnessReady)),
  ],
  [
    "cairn_member_impaired",
    "gauge",
    "Whether this member catches up with the quorum, or its clients' writes have timed out for a request timeout.",
    (s) => Number(s.isImpaired),
  ],
  [
    "cairn_disk_stalls_total",
    "counter",
    "Number of times that syncs of the write-ahead log stalled for an election timeout.",
    (s) => s.diskStallsTotal,
  ],
  [
    "cairn_disk_stalled_seconds",
    "gauge",
    "Age of the oldest pending sync of the write-ahead log.",
    (s) => s.diskStalledSeconds,
  ],
  [
    "cairn_disk_free_bytes",
    "gauge",
    "Free disk space for the database or the log, whichever is less, including the reserve. Absent with --in-memory.",
    (s) => s.diskFreeBytes,
  ],
  [
    "cairn_disk_needed_bytes",
    "gauge",
    "Free disk space that the member should have for the log and a second database. Absent with --in-memory.",
    (s) => s.diskNeededBytes,
  ],
  [
    "cairn_database_corrupt",
    "gauge",
    "Whether this member's database file is known to be corrupt.",
    (s) => Number(s.corruption !== null),
  ],
  [
    "cairn_diverged_members",
    "gauge",
    "Number of members whose history of applied entries differs from this member's.",
    (s) => s.divergedIds.length,
  ],
  [
    "cairn_database_repairs_total",
    "counter",
    "Number of times that this process replaced its corrupt database, or wrote a lost meta page again.",
    (s) => s.databaseRepairsTotal,
  ],
  [
    "cairn_scrub_verified_pages_total",
    "counter",
    "Database pages whose checksums were verified by the background scrub.",
    (s) => s.scrub.verifiedPages,
  ],
  [
    "cairn_scrub_rewritten_pages_total",
    "counter",
    "Database pages whose missing checksum the background scrub added.",
    (s) => s.scrub.rewrittenPages,
  ],
  [
    "cairn_scrub_corrupt_wal_segments",
    "gauge",
    "Segments of the write-ahead log in which the latest pass of the background scrub found corruption.",
    (s) => s.scrub.corruptLogSegments,
  ],
  [
    "cairn_scrub_passes_total",
    "counter",
    "Completed passes of the background scrub over the database file.",
    (s) => s.scrub.passes,
  ],
  [
    "cairn_scrub_last_pass_timestamp_seconds",
    "gauge",
    "Unix time at which the background scrub last completed a pass.",
    (s) => s.scrub.finishedSeconds,
  ],
  [
    "etcd_server_quota_backend_bytes",
    "gauge",
    "Storage quota of the database, in bytes.",
    (s) => s.quotaBytes,
  ],
  [
    "cairn_memory_limit_bytes",
    "gauge",
    "Memory limit of the process. The resident size can exceed it by pages that the kernel can drop.",
    (s) => s.memoryLimitBytes,
  ],
  [
    "cairn_disk_full",
    "gauge",
    "Whether the member's disk is almost full, or it rejects writes because no quorum has room.",
    (s) => +s.isDiskFull,
  ],
  [
    "cairn_memory_full",
    "gauge",
    "Whether the member rejects all writes because it has reached its memory limit.",
    (s) => (s.isMemoryFull ? 1 : 0),
  ],
  [
    "cairn_memory_refusals_total",
    "counter",
    "Requests rejected because the member was short of memory.",
    (s) => s.memoryRefusalsTotal,
  ],
  [
    "cairn_compact_when_full_total",
    "counter",
    "Compactions that this member requested to make room for writes.",
    (s) => s.compactionsWhenFullTotal,
  ],
  [
    "cairn_compact_when_full_last_timestamp_seconds",
    "gauge",
    "Unix time at which this member last requested a compaction to make room, or 0.",
    (s) => s.compactedWhenFullSeconds,
  ],
  [
    "cairn_compact_when_full_reclaimable_bytes",
    "gauge",
    "Estimated size of the history that --compact-when-full can remove; 0 if it is off.",
    (s) => s.reclaimableBytes,
  ],
  // etcd's alerts divide this by the quota, which does not count free pages here, so this must not,
  // either.
  [
    "etcd_mvcc_db_total_size_in_bytes",
    "gauge",
    "Size of the database without free pages. This size counts against the quota.",
    (s) => s.databaseBytesInUse,
  ],
  [
    "etcd_mvcc_db_total_size_in_use_in_bytes",
    "gauge",
    "Bytes of the database without its free pages.",
    (s) => s.databaseBytesInUse,
  ],
  [
    "cairn_database_file_bytes",
    "gauge",
    "Size of the database file, including free pages.",
    (s) => s.databaseFileBytes,
  ],
  [
    "etcd_mvcc_db_open_read_transactions",
    "gauge",
    "Open read transactions of the database.",
    (s) => s.openReadTransactions,
  ],
  [
    "etcd_disk_wal_write_bytes_total",
    "gauge",
    "Bytes written to the write-ahead log.",
    (s) => s.walWrittenBytes,
  ],
  ["etcd_mvcc_range_total", "counter", "Range requests served.", (s) => s.rangesTotal],
  // This is the older name of the same number, for old dashboards.
  ["etcd_debugging_mvcc_range_total", "counter", "Range requests served.", (s) => s.rangesTotal],
  ["etcd_mvcc_put_total", "counter", "Keys put.", (s) => s.putsTotal],
  ["etcd_mvcc_delete_total", "counter", "Keys deleted.", (s) => s.deletesTotal],
  [
    "etcd_mvcc_txn_total",
    "counter",
    "Transactions that this member has applied.",
    (s) => s.txnsTotal,
  ],
  [
    "etcd_debugging_mvcc_total_put_size_in_bytes",
    "gauge",
    "Total size in bytes of the keys and values that were written.",
    (s) => s.putBytesTotal,
  ],
  ["etcd_debugging_mvcc_keys_total", "gauge", "Number of keys in the store.", (s) => s.keys],
  [
    "etcd_debugging_mvcc_current_revision",
    "gauge",
    "Current revision of the store.",
    (s) => s.currentRevision,
  ],
  [
    "etcd_debugging_mvcc_compact_revision",
    "gauge",
    "Revision of the last compaction, or -1 if there has been none.",
    (s) => s.compactRevision,
  ],
  [
    "etcd_debugging_mvcc_db_compaction_keys_total",
    "counter",
    "Old key revisions that compaction has removed.",
    (s) => s.compactedKeysTotal,
  ],
  [
    "etcd_debugging_mvcc_db_compaction_last",
    "gauge",
    "When the last compaction finished, in seconds since 1970.",
    (s) => s.lastCompactionSeconds,
  ],
  ["etcd_debugging_mvcc_events_total", "counter", "Events sent to watchers.", (s) => s.eventsTotal],
  [
    "etcd_debugging_mvcc_pending_events_total",
    "gauge",
    "Events that are waiting to be sent to watchers.",
    (s) => s.pendingEvents,
  ],
  ["etcd_debugging_mvcc_watcher_total", "gauge", "Active watchers.", (s) => s.watchers],
  [
    "etcd_debugging_mvcc_slow_watcher_total",
    "gauge",
    "Watchers that have not caught up with the current revision.",
    (s) => s.slowWatchers,
  ],
  ["etcd_debugging_mvcc_watch_stream_total", "gauge", "Open watch streams.", (s) => s.watchStreams],
  [
    "etcd_debugging_auth_revision",
    "gauge",
    "Revision of the auth store, which increases with each change to users and roles.",
    (s) => s.authRevision,
  ],
  ["etcd_debugging_lease_granted_total", "counter", "Leases granted.", (s) => s.leasesGrantedTotal],
  [
    "etcd_debugging_lease_renewed_total",
    "counter",
    "Lease renewals the leader has seen.",
    (s) => s.leasesRenewedTotal,
  ],
  ["etcd_debugging_lease_revoked_total", "counter", "Leases revoked.", (s) => s.leasesRevokedTotal],
  [
    "etcd_debugging_server_lease_expired_total",
    "counter",
    "Leases that have expired.",
    (s) => s.leasesExpiredTotal,
  ],
];

const PROCESS_ROWS: readonly Row<ProcessSample>[] = [
  [
    "process_cpu_seconds_total",
    "counter",
    "User and system processor time, in seconds.",
    (s) => s.cpuSeconds,
  ],
  ["process_resident_memory_bytes", "gauge", "Resident memory.", (s) => s.residentBytes],
  ["process_virtual_memory_bytes", "gauge", "Virtual memory.", (s) => s.virtualBytes],
  ["process_open_fds", "gauge", "Open file descriptors.", (s) => s.openFiles],
  ["process_max_fds", "gauge", "Maximum number of file descriptors.", (s) => s.openFilesMax],
  [
    "process_start_time_seconds",
    "gauge",
    "When the process started, in seconds since 1970.",
    (s) => s.startSeconds,
  ],
  [
    "process_virtual_memory_max_bytes",
    "gauge",
    "Maximum amount of virtual memory.",
    (s) => s.virtualBytesMax,
  ],
  [
    "process_network_receive_bytes_total",
    "counter",
    "Bytes received over the network.",
    (s) => s.networkReceivedBytes,
  ],
  [
    "process_network_transmit_bytes_total",
    "counter",
    "Bytes sent over the network.",
    (s) => s.networkSentBytes,
  ],
  ["go_threads", "gauge", "Threads of the process.", (s) => s.threads],
  [
    "go_memstats_alloc_bytes",
    "gauge",
    "Bytes in use on the runtime's heap.",
    (s) => s.heapUsedBytes,
  ],
  [
    "go_memstats_heap_alloc_bytes",
    "gauge",
    "Bytes in use on the runtime's heap.",
    (s) => s.heapUsedBytes,
  ],
  [
    "go_memstats_heap_inuse_bytes",
    "gauge",
    "Bytes in use on the runtime's heap.",
    (s) => s.heapUsedBytes,
  ],
  [
    "go_memstats_heap_sys_bytes",
    "gauge",
    "Size of the runtime's heap, including free space.",
    (s) => s.heapTotalBytes,
  ],
  ["os_fd_used", "gauge", "File descriptors in use.", (s) => s.openFiles],
  ["os_fd_limit", "gauge", "Maximum number of file descriptors.", (s) => s.openFilesMax],
];

/** Adds the sampled metrics. `refresh` takes both samples once for each page. */
export function addMemberFamilies(registry: MetricsRegistry, source: MetricsSource): () => void {
  let member = source.member();
  let process = source.process();
  for (const row of MEMBER_ROWS) registry.add(plainFamily(row, () => member));
  for (const row of PROCESS_ROWS) registry.add(plainFamily(row, () => process));
  for (const family of labelledFamilies(
    () => member,
    () => process,
  )) {
    registry.add(family);
  }
  for (const family of prefixQuotaFamilies(() => member)) registry.add(family);
  return () => {
    member = source.member();
    process = source.process();
  };
}

function plainFamily<Source>(row: Row<Source>, sample: () => Source): Family {
  const [name, kind, help, read] = row;
  const collect = (): Sample[] => {
    const value = read(sample());
    return value === undefined ? [] : [{ labels: [], value }];
  };
  return { name, kind, help, labelNames: [], collect };
}

function labelledFamilies(member: () => MemberSample, process: () => ProcessSample): Family[] {
  const gauge = (
    name: string,
    help: string,
    labelNames: string[],
    collect: () => Sample[],
  ): Family => ({ name, kind: "gauge", help, labelNames, collect });
  return [
    gauge("etcd_server_id", "This member's id, in hex.", ["server_id"], () => [
      { labels: [member().memberId.toString(16)], value: 1 },
    ]),
    gauge(
      "etcd_server_version",
      "Version of the etcd API that this member implements.",
      ["server_version"],
      () => [{ labels: [member().serverVersion], value: 1 }],
    ),
    gauge("cairn_version", "Release of cairn that this member runs.", ["version"], () => [
      { labels: [CAIRN_VERSION], value: 1 },
    ]),
    gauge("etcd_server_go_version", "Version of the runtime.", ["server_go_version"], () => [
      { labels: [process().runtime], value: 1 },
    ]),
    gauge(
      "etcd_cluster_version",
      "Version that all members of the cluster have agreed on.",
      ["cluster_version"],
      () => {
        const { clusterVersion } = member();
        return clusterVersion === "" ? [] : [{ labels: [clusterVersion], value: 1 }];
      },
    ),
    gauge(
      "etcd_server_feature_enabled",
      "Whether the feature gate is enabled.",
      ["name", "stage"],
      () =>
        member().features.map(({ name, stage, enabled }) => ({
          labels: [name, stage],
          value: +enabled,
        })),
    ),
    gauge(
      "cairn_disk_exhausted",
      "Whether the disk of the database, or the separate disk of the log, is almost full.",
      ["disk"],
      () => member().disks.map(({ name, isFull }) => ({ labels: [name], value: +isFull })),
    ),
    gauge(
      "cairn_disk_free_inodes",
      "Number of files that can still be created on the disk. Absent if it is unknown.",
      ["disk"],
      () =>
        member().disks.flatMap(({ name, freeInodes: value }) =>
          value === undefined ? [] : [{ labels: [name], value }],
        ),
    ),
    gauge(
      "cairn_disk_held_bytes",
      "Log and pages that are kept for a peer, a transfer, the archive or --max-wals=0. Holders may overlap.",
      ["kind", "holder"],
      () =>
        member().held.map(({ kind, holder, bytes }) => ({ labels: [kind, holder], value: bytes })),
    ),
    gauge(
      "cairn_space_bytes",
      "Estimated space of live keys, history, leases, other state, pinned pages and the log.",
      ["kind"],
      () => {
        const { space } = member();
        const kinds = ["live", "history", "lease", "other", "pinned", "log"] as const;
        return kinds.map((kind) => ({ labels: [kind], value: space[`${kind}Bytes`] }));
      },
    ),
    gauge("etcd_debugging_server_alarms", "Active alarms.", ["alarm_type", "server_id"], () =>
      member().alarms.map(({ memberId, type }) => ({
        labels: [type, memberId.toString(16)],
        value: 1,
      })),
    ),
  ];
}
