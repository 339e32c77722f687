/** etcd's server flags, in the groups of its help text. flag-row.ts explains the last column. */
import { archive } from "./archive-flags.ts";
import { clustering } from "./clustering-flags.ts";
import { type FlagGroup, type FlagRow, type KindValues, row, wordRow } from "./flag-row.ts";
import { audit, security } from "./security-flags.ts";

const member = [
  row("name", "string", "default", "Human-readable name for this member."),
  row("data-dir", "string", "", "Path to the data directory (default: <name>.etcd)."),
  row(
    "in-memory",
    "bool",
    "false",
    "cairn: keep all data in memory and write nothing to disk. It is lost when the member ends.",
  ),
  row("wal-dir", "string", "", "Path to a separate directory for the write-ahead log."),
  row("snapshot-count", "uint", "10000", "Number of applied entries between snapshots of the log."),
  row(
    "snapshot-catchup-entries",
    "uint",
    "5000",
    "Number of log entries to keep after a snapshot; 0 for 5000.",
  ),
  row("heartbeat-interval", "uint", "100", "Time (in milliseconds) of a heartbeat interval."),
  row("election-timeout", "uint", "1000", "Time (in milliseconds) for an election to timeout."),
  row(
    "initial-election-tick-advance",
    "bool",
    "true",
    "Shorten the first election timeout after the start.",
  ),
  row("listen-peer-urls", "urls", "http://localhost:2380", "URLs to listen on for peer traffic."),
  row("listen-client-urls", "urls", "http://localhost:2379", "URLs to listen on for clients."),
  row(
    "listen-client-http-urls",
    "urls",
    "",
    "URLs for HTTP only; --listen-client-urls then serve only gRPC.",
  ),
  row("max-snapshots", "uint", "5", "Snapshot files to keep (0 is unlimited)."),
  row(
    "max-wals",
    "uint",
    "5",
    "0 keeps all log segments; other values keep those that are needed.",
  ),
  row(
    "quota-backend-bytes",
    "int",
    "0",
    "Maximum size of the database in bytes: 0 for 2 GiB, negative for no limit.",
  ),
  row(
    "backend-bbolt-freelist-type",
    "string",
    "map",
    "Type of the free list in memory.",
    "ignored",
  ),
  row(
    "backend-batch-interval",
    "duration",
    "0s",
    "Maximum time between database commits; 0 for 100ms.",
  ),
  row(
    "backend-batch-limit",
    "int",
    "0",
    "Maximum number of writes between database commits; 0 for 10000.",
  ),
  row("max-txn-ops", "uint", "128", "Maximum number of operations in each list of a transaction."),
  row("max-request-bytes", "uint", "1572864", "Maximum size of a client request in bytes."),
  row(
    "max-concurrent-streams",
    "uint32",
    "4294967295",
    "Maximum number of streams on a client connection.",
  ),
  row(
    "enable-grpc-gateway",
    "bool",
    "true",
    "Serve the JSON gateway, plain HTTP (/kv, /watch, /api) and the console.",
  ),
  wordRow(
    "console",
    ["auto", "read", "write", "off"],
    "cairn: page /console: read shows keys and load, write can also change keys. " +
      "auto means read if only this machine or known users can open it, else off.",
  ),
  row(
    "grpc-keepalive-min-time",
    "duration",
    "5s",
    "Shortest allowed time between pings of a client.",
  ),
  row(
    "grpc-keepalive-interval",
    "duration",
    "2h0m0s",
    "Time between the server's pings to a client.",
  ),
  row(
    "grpc-keepalive-timeout",
    "duration",
    "20s",
    "Timeout for the response to a ping; 0 disables pings.",
  ),
  row("socket-reuse-port", "bool", "false", "Let other processes listen on the same ports."),
  row("socket-reuse-address", "bool", "false", "Set SO_REUSEADDR on listeners.", "ignored"),
  row(
    "raft-read-timeout",
    "duration",
    "5s",
    "Time after which a silent peer connection is closed; at least 5s.",
  ),
  row("raft-write-timeout", "duration", "5s", "Write timeout of peer connections.", "ignored"),
  row(
    "memory-mlock",
    "bool",
    "false",
    "Keep the database in memory.",
    "ignored",
    "the database is not mapped into memory; --page-cache-bytes sets the size of its cache",
  ),
  row("feature-gates", "gates", "", "Features to turn on or off: Name=true,Name=false."),
  row(
    "max-response-bytes",
    "size",
    "0",
    "cairn: maximum size of the keys and values in one response; 0 for gRPC's limit of 2 GiB.",
  ),
  row("page-cache-bytes", "size", "64M", "cairn: memory for cached pages of the database."),
  row(
    "memory-limit",
    "size",
    "0",
    "cairn: memory limit of the process, such as 2G; 0 uses the limit of its control group.",
  ),
];

const monitoring = [
  row(
    "enable-pprof",
    "bool",
    "false",
    "Show /debug/top to everybody while authentication is off. There are no Go profiles.",
  ),
  row("metrics", "string", "basic", "basic, or extensive with the durations of gRPC calls."),
  row("listen-metrics-urls", "urls", "", "URLs that serve only metrics and health checks."),
  row("logger", "string", "zap", "Type of the logger.", "ignored"),
  row("log-outputs", "list", "default", "stderr, stdout, systemd/journal or paths of files."),
  row("log-level", "string", "info", "debug, info, warn, error, panic or fatal."),
  row("log-format", "string", "json", "json or console."),
  row(
    "enable-log-rotation",
    "bool",
    "false",
    "Rotate the log file; --log-outputs must name only one.",
  ),
  row(
    "log-rotation-config-json",
    "string",
    '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
    "Size in megabytes at which the log is rotated (maxsize), days and number of old files to keep (0: all).",
  ),
  row("enable-distributed-tracing", "bool", "false", "Trace requests with OpenTelemetry."),
  row(
    "distributed-tracing-address",
    "string",
    "localhost:4317",
    "Address of the trace collector (OTLP over gRPC).",
  ),
  row(
    "distributed-tracing-service-name",
    "string",
    "etcd",
    "Service name in traces; equal for all members.",
  ),
  row(
    "distributed-tracing-instance-id",
    "string",
    "",
    "Instance id in traces; different for each member.",
  ),
  row(
    "distributed-tracing-sampling-rate",
    "int",
    "0",
    "Requests traced out of a million; traces started by clients are always included.",
  ),
];

const features = [
  row(
    "corrupt-check-time",
    "duration",
    "0s",
    "Time between comparisons of all data of the members; 0 for never.",
  ),
  row(
    "scrub-interval",
    "duration",
    "1h0m0s",
    "Time between background verifications of the whole database file; 0 for never.",
  ),
  row(
    "compact-hash-check-time",
    "duration",
    "1m0s",
    "Time between comparisons of compacted data (feature CompactHashCheck).",
  ),
  row(
    "compaction-batch-limit",
    "int",
    "1000",
    "Number of rows that a compaction processes between pauses.",
  ),
  row("compaction-sleep-interval", "duration", "10ms", "Duration of the pauses in a compaction."),
  row(
    "watch-progress-notify-interval",
    "duration",
    "10m0s",
    "Time between progress notifications for watches.",
  ),
  row(
    "warning-apply-duration",
    "duration",
    "100ms",
    "Log a warning if applying an entry takes longer.",
  ),
  row(
    "warning-unary-request-duration",
    "duration",
    "300ms",
    "Log a warning if a request takes longer.",
  ),
  row(
    "downgrade-check-time",
    "duration",
    "5s",
    "Time between the leader's checks whether a downgrade is complete.",
  ),
  row(
    "bootstrap-defrag-threshold-megabytes",
    "uint",
    "0",
    "Log the free space in the database file at the start; 0 logs nothing.",
  ),
];

/**
 * Flags of the removed v2 API and its proxy. Environment files of old installations still set them.
 */
const gone = [
  row("enable-v2", "bool", "false", "Version 2 of the API.", "ignored"),
  row("experimental-enable-v2v3", "string", "", "Version 2 on version 3's store.", "ignored"),
  wordRow("proxy", ["off", "readonly", "on"], "off, readonly or on.", "later"),
  row("proxy-failure-wait", "uint", "5000", "Milliseconds.", "ignored"),
  row("proxy-refresh-interval", "uint", "30000", "Milliseconds.", "ignored"),
  row("proxy-dial-timeout", "uint", "1000", "Milliseconds.", "ignored"),
  row("proxy-write-timeout", "uint", "5000", "Milliseconds.", "ignored"),
  row("proxy-read-timeout", "uint", "0", "Milliseconds.", "ignored"),
];

const unsafe = [
  row("force-new-cluster", "bool", "false", "Start a cluster of one with this member's data."),
  row("unsafe-no-fsync", "bool", "false", "Never sync files: a power failure loses data."),
];

const startup = [
  row(
    "config-file",
    "string",
    "",
    "Path to a configuration file (YAML or JSON); other flags and variables are then ignored.",
  ),
  row("version", "bool", "false", "Print the version and exit."),
];

type Setting = (
  | typeof member
  | typeof clustering
  | typeof security
  | typeof archive
  | typeof audit
  | typeof monitoring
  | typeof features
  | typeof gone
  | typeof unsafe
)[number];

/**
 * Values of all settings by name, with durations in milliseconds and lists as arrays. The flags for
 * configuration file and version are not included.
 */
export type Config = {
  readonly [Flag in Setting as Flag["name"]]: Flag extends FlagRow<string, "string", infer Word>
    ? Word
    : KindValues[Flag["kind"]];
};

export const FLAG_GROUPS: readonly FlagGroup[] = [
  { title: "Start", flags: startup },
  { title: "Member", flags: member },
  { title: "Clustering", flags: clustering },
  { title: "Security", flags: security },
  { title: "Archive", flags: archive },
  { title: "Audit", flags: audit },
  { title: "Profiling and Monitoring", flags: monitoring },
  { title: "Features", flags: features },
  { title: "Unsafe feature", flags: unsafe },
];

const groups = [...FLAG_GROUPS, { title: "Gone", flags: gone }];

export const FLAGS: ReadonlyMap<string, FlagRow> = new Map(
  groups.flatMap((group) => group.flags.map((flag) => [flag.name, flag] as const)),
);
