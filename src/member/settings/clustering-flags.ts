/** Server flags for the members of a cluster and how they work together. */
import { row, wordRow } from "./flag-row.ts";

const V2_PHASES = [
  "write-only",
  "not-yet",
  "write-only-skip-check",
  "write-only-drop-data",
  "gone",
] as const;

const NO_DISCOVERY =
  "version 2 of the API is gone; --discovery-token and --discovery-endpoints do the same";

export const clustering = [
  row(
    "initial-advertise-peer-urls",
    "urls",
    "http://localhost:2380",
    "Peer URLs that other members use for this member.",
  ),
  row("initial-cluster", "string", "", "Members of a new cluster: name=url,name=url."),
  wordRow(
    "initial-cluster-state",
    ["new", "existing"],
    "new, or existing to join a running cluster.",
  ),
  row(
    "initial-cluster-token",
    "string",
    "etcd-cluster",
    "Token that keeps the ids of different clusters apart.",
  ),
  row(
    "advertise-client-urls",
    "urls",
    "http://localhost:2379",
    "Client URLs of this member, for clients that ask for all members.",
  ),
  row("discovery", "string", "", "v2 discovery URL, gone since etcd 3.6.", "later", NO_DISCOVERY),
  wordRow("discovery-fallback", ["exit", "proxy"], "What to do when discovery fails.", "ignored"),
  row("discovery-proxy", "string", "", "Proxy for v2 discovery.", "ignored"),
  row(
    "discovery-srv",
    "string",
    "",
    "Domain whose SRV records name the members of the new cluster.",
  ),
  row(
    "discovery-srv-name",
    "string",
    "",
    "Suffix of the service name in the SRV records: _etcd-server-SUFFIX.",
  ),
  row("discovery-token", "string", "", "Token of the new cluster at the discovery endpoints."),
  row(
    "discovery-endpoints",
    "list",
    "",
    "Endpoints of another cluster, through which the members find each other.",
  ),
  row(
    "discovery-dial-timeout",
    "duration",
    "2s",
    "Timeout for connections to the discovery endpoints.",
  ),
  row(
    "discovery-request-timeout",
    "duration",
    "5s",
    "Timeout for requests to the discovery endpoints.",
  ),
  row(
    "discovery-keepalive-time",
    "duration",
    "2s",
    "Time between pings to the discovery endpoints.",
  ),
  row("discovery-keepalive-timeout", "duration", "6s", "Timeout for the answer to a ping."),
  row(
    "discovery-insecure-transport",
    "bool",
    "true",
    "Connect to the discovery endpoints without TLS.",
  ),
  row(
    "discovery-insecure-skip-tls-verify",
    "bool",
    "false",
    "Accept any certificate of the discovery endpoints.",
  ),
  row("discovery-cert", "string", "", "Client certificate for the discovery endpoints."),
  row("discovery-key", "string", "", "Key of --discovery-cert."),
  row("discovery-cacert", "string", "", "CA for certificates of the discovery endpoints."),
  row(
    "discovery-server-name",
    "string",
    "",
    "cairn: name that the certificates of the discovery endpoints must have.",
  ),
  row(
    "discovery-auth-token",
    "string",
    "",
    "cairn: auth token for the discovery endpoints, instead of a user and password.",
  ),
  row("discovery-user", "string", "", "User for the discovery endpoints: name or name:password."),
  row("discovery-password", "string", "", "Password for the discovery endpoints."),
  row(
    "strict-reconfig-check",
    "bool",
    "true",
    "Refuse membership changes that would lose the majority.",
  ),
  row("pre-vote", "bool", "true", "Ask the other members before an election starts."),
  row(
    "auto-compaction-mode",
    "string",
    "periodic",
    "periodic to keep history by time, revision to keep a number of revisions.",
  ),
  row(
    "auto-compaction-retention",
    "string",
    "0",
    "History to keep: hours, a duration such as 30m, or a number of revisions. 0 keeps all.",
  ),
  wordRow("v2-deprecation", V2_PHASES, "Phase of the v2 deprecation.", "ignored"),
  row("max-learners", "int", "1", "Maximum number of learners, which are members without a vote."),
  row(
    "self-managed",
    "bool",
    "false",
    "cairn: found, join, resize and heal the cluster automatically; --initial-cluster names the founders.",
  ),
  row(
    "peer-discovery",
    "list",
    "",
    "cairn: more places where a self-managed member looks for peers: peer URLs, or srv:DNS-NAME.",
  ),
  row(
    "wake-after-crash",
    "bool",
    "false",
    "cairn: let empty self-managed members restore the archive even without a record of a clean stop.",
  ),
  row("auto-disarm", "bool", "false", "cairn: disarm the alarm NOSPACE when there is space again."),
  row("auto-promote", "bool", "false", "cairn: promote learners as soon as they have caught up."),
  row(
    "previous-etcd-version",
    "string",
    "",
    "cairn: version of the etcd whose data directory this member took over, such as 3.6.14.",
  ),
  wordRow(
    "linearizable-read-mode",
    ["read-index", "leader-lease"],
    "cairn: read-index, or leader-lease for faster reads if all members use it.",
  ),
  row(
    "clock-drift-max",
    "share",
    "0.1",
    "cairn: maximum difference in clock speed between members, as a fraction; for leader-lease.",
  ),
];
