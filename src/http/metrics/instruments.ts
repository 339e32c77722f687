/** Metrics that parts of the server record while they work. */
import type { ArchiveState, MemberInstruments } from "../../api/index.ts";
import type {
  Counter,
  Gauge,
  Histogram,
  Labelled,
  MetricKind,
  MetricsRegistry,
} from "../../base/metrics.ts";

type Single = Histogram | Gauge | Counter;
type HistogramField = {
  [Field in keyof MemberInstruments]: MemberInstruments[Field] extends Histogram ? Field : never;
}[keyof MemberInstruments];

function shownValue(instrument: Single): number | Histogram {
  return "value" in instrument ? instrument.value : instrument;
}

/** Families of a member with an archive. */
function addArchiveFamilies(registry: MetricsRegistry, instruments: MemberInstruments): void {
  const add = (
    name: string,
    help: string,
    read: (archive: ArchiveState) => number | undefined,
  ): void => {
    registry.add({
      name,
      kind: "gauge",
      help,
      labelNames: [],
      collect: () => {
        const value = instruments.archive === null ? undefined : read(instruments.archive);
        return value === undefined ? [] : [{ labels: [], value }];
      },
    });
  };
  add(
    "cairn_archive_lag_seconds",
    "Age of the oldest write that has not been archived yet. NaN on members that do not lead.",
    // The series is never omitted, because alerts use it to find the members that have an archive.
    (archive) => archive.lagSeconds() ?? Number.NaN,
  );
  add(
    "cairn_archive_proof_age_seconds",
    "Time since the last successful restore test. If no test " +
      "has succeeded, time since the archive began. Leader only.",
    (archive) => archive.proof()?.ageSeconds,
  );
  add(
    "cairn_archive_proof_failed",
    "Whether the last restore test failed or produced a different state. Leader only.",
    (archive) => {
      const proof = archive.proof();
      return proof === null ? undefined : Number(proof.hasFailed);
    },
  );
  add(
    "cairn_archive_apart",
    "Whether the leader writes to a different archive than the one configured on this member.",
    (archive) => Number(archive.isApart()),
  );
  add(
    "cairn_archive_objects_missing",
    "Whether objects needed to restore the latest state are missing from the archive. Leader only.",
    (archive) => negate(archive.isRestorable()),
  );
  add(
    "cairn_archive_retention_stalled",
    "Whether objects that are older than the retention period cannot be removed from the archive. Leader only.",
    (archive) => {
      const isStalled = archive.isRetentionStalled();
      return isStalled === null ? undefined : Number(isStalled);
    },
  );
  add(
    "cairn_archive_timeline_not_current",
    "Whether the cluster writes to a timeline that is not the archive's current timeline. Leader only.",
    (archive) => negate(archive.isCurrent()),
  );
}

function negate(value: boolean | null): number | undefined {
  return value === null ? undefined : Number(!value);
}

export function addInstrumentFamilies(
  registry: MetricsRegistry,
  instruments: MemberInstruments,
): void {
  addHistograms(registry, instruments);
  addArchiveFamilies(registry, instruments);
  registry.add({
    name: "etcd_disk_defrag_inflight",
    kind: "gauge",
    help: "Whether the database is being defragmented.",
    labelNames: [],
    collect: () => [{ labels: [], value: instruments.defragsInFlight.value }],
  });
  registry.add({
    name: "etcd_server_learner_promote_successes",
    kind: "counter",
    help: "Successful learner promotions that this member handled.",
    labelNames: [],
    collect: () => [{ labels: [], value: instruments.learnerPromotions.value }],
  });
  addLabelled(
    registry,
    ["etcd_server_learner_promote_failures", "counter", "Rejected learner promotions."],
    ["Reason"],
    instruments.learnerPromotionFailures,
  );
  const histogram = "histogram";
  addLabelled(
    registry,
    ["etcd_server_apply_duration_seconds", histogram, "Time to apply one log entry."],
    ["op", "success"],
    instruments.applySeconds,
    [["version", "v3"]],
  );
  addLabelled(
    registry,
    ["etcd_server_request_duration_seconds", histogram, "Latency of requests."],
    ["type", "success"],
    instruments.requestSeconds,
  );
  addLabelled(
    registry,
    ["etcd_server_range_duration_seconds", histogram, "Latency of range requests."],
    ["success"],
    instruments.rangeSeconds,
  );
  addLabelled(
    registry,
    [
      "etcd_server_client_requests_total",
      "counter",
      "Client requests, by the API version that the client reports.",
    ],
    ["type", "client_api_version"],
    instruments.clientRequests,
  );
}

const SEND_LOOP = "etcd_debugging_server_watch_send_loop_";

/** Names, help texts and instruments. */
const HISTOGRAMS: readonly (readonly [name: string, help: string, field: HistogramField])[] = [
  [
    "etcd_disk_wal_fsync_duration_seconds",
    "Latency of syncs of the write-ahead log.",
    "walFsyncSeconds",
  ],
  [
    "etcd_disk_wal_write_duration_seconds",
    "Latency of writes to the write-ahead log.",
    "walWriteSeconds",
  ],
  [
    "etcd_disk_backend_commit_duration_seconds",
    "Latency of database commits.",
    "backendCommitSeconds",
  ],
  [
    "etcd_debugging_disk_backend_commit_rebalance_duration_seconds",
    "Time that database commits spend merging small pages.",
    "commitRebalanceSeconds",
  ],
  [
    "etcd_debugging_disk_backend_commit_spill_duration_seconds",
    "Time that database commits spend allocating pages.",
    "commitSpillSeconds",
  ],
  [
    "etcd_debugging_disk_backend_commit_write_duration_seconds",
    "Time that database commits spend writing and syncing pages.",
    "commitWriteSeconds",
  ],
  [
    "etcd_disk_backend_defrag_duration_seconds",
    "Duration of database defragmentations.",
    "backendDefragSeconds",
  ],
  [
    "etcd_disk_backend_snapshot_duration_seconds",
    "Time to send a snapshot of the database.",
    "backendSnapshotSeconds",
  ],
  [
    "etcd_snap_db_fsync_duration_seconds",
    "Latency of syncs of received snapshots.",
    "snapshotSyncSeconds",
  ],
  [
    "etcd_snap_db_save_total_duration_seconds",
    "Time to receive and save a snapshot from a peer.",
    "snapshotSaveSeconds",
  ],
  [
    "etcd_snap_fsync_duration_seconds",
    "Time to write and sync a snapshot file.",
    "snapshotFileSeconds",
  ],
  [
    "etcd_debugging_snap_save_total_duration_seconds",
    "Total time to save a snapshot file.",
    "snapshotFileSeconds",
  ],
  [
    "etcd_debugging_snap_save_marshalling_duration_seconds",
    "Time to encode a snapshot file.",
    "snapshotEncodingSeconds",
  ],
  ["etcd_mvcc_hash_duration_seconds", "Time to compute a hash of the database.", "hashSeconds"],
  [
    "etcd_mvcc_hash_rev_duration_seconds",
    "Time to compute a hash of the keys at a revision.",
    "hashRevisionSeconds",
  ],
  [
    "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
    "Time for which one step of a compaction blocks other work.",
    "compactionPauseMs",
  ],
  [
    "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
    "Longest time that each compaction of the key index blocks other work.",
    "indexCompactionPauseMs",
  ],
  [
    "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
    "Total duration of each compaction.",
    "compactionMs",
  ],
  ["etcd_debugging_lease_ttl_total", "TTLs of granted leases, in seconds.", "leaseTtlSeconds"],
  [
    `${SEND_LOOP}watch_stream_duration_seconds`,
    "Time to send a batch of events on a watch stream.",
    "watchEventsSeconds",
  ],
  [
    `${SEND_LOOP}watch_stream_duration_per_event_seconds`,
    "Time to send events on a watch stream, per event.",
    "watchSecondsPerEvent",
  ],
  [
    `${SEND_LOOP}control_stream_duration_seconds`,
    "Time to respond to requests that create or cancel a watch.",
    "watchControlSeconds",
  ],
  [
    `${SEND_LOOP}progress_duration_seconds`,
    "Time to send progress notifications.",
    "watchProgressSeconds",
  ],
];

function addHistograms(registry: MetricsRegistry, instruments: MemberInstruments): void {
  for (const [name, help, field] of HISTOGRAMS) {
    const value = instruments[field];
    const collect = () => [{ labels: [], value }];
    registry.add({ name, kind: "histogram", help, labelNames: [], collect });
  }
}

/**
 * Adds a metric with a series for each combination of label values that was used. The labels are
 * shown in alphabetical order as in etcd, because scripts search for the text of a series.
 */
export function addLabelled(
  registry: MetricsRegistry,
  [name, kind, help]: readonly [name: string, kind: MetricKind, help: string],
  labelNames: readonly string[],
  series: Labelled<Single>,
  fixed: readonly (readonly [name: string, value: string])[] = [],
): void {
  const names = [...labelNames, ...fixed.map(([label]) => label)];
  const sortedNames = names.toSorted();
  const order = sortedNames.map((label) => names.indexOf(label));
  registry.add({
    name,
    kind,
    help,
    labelNames: sortedNames,
    *collect() {
      for (const [values, instrument] of series) {
        const labels = [...values, ...fixed.map(([, value]) => value)];
        yield { labels: order.map((index) => labels[index]!), value: shownValue(instrument) };
      }
    },
  });
}
