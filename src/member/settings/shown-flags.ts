/**
 * Lists the flags whose values may be shown. The value of any other flag is hidden everywhere, so a
 * new flag cannot reveal a secret by accident.
 */

/** Flags whose values anybody may read in /debug/vars. */
const PUBLIC_FLAGS = namesIn(`
  config-file version name data-dir in-memory wal-dir snapshot-count snapshot-catchup-entries
  heartbeat-interval election-timeout initial-election-tick-advance listen-peer-urls
  listen-client-urls listen-client-http-urls max-snapshots max-wals quota-backend-bytes
  backend-bbolt-freelist-type backend-batch-interval backend-batch-limit max-txn-ops
  max-request-bytes max-concurrent-streams enable-grpc-gateway console grpc-keepalive-min-time
  grpc-keepalive-interval grpc-keepalive-timeout socket-reuse-port socket-reuse-address
  raft-read-timeout raft-write-timeout memory-mlock feature-gates max-response-bytes
  page-cache-bytes memory-limit initial-advertise-peer-urls initial-cluster-state
  advertise-client-urls discovery-fallback discovery-dial-timeout discovery-request-timeout
  discovery-keepalive-time discovery-keepalive-timeout discovery-insecure-transport
  discovery-insecure-skip-tls-verify strict-reconfig-check pre-vote auto-compaction-mode
  auto-compaction-retention v2-deprecation max-learners self-managed wake-after-crash auto-disarm
  compact-when-full
  auto-promote previous-etcd-version linearizable-read-mode clock-drift-max cert-file key-file
  client-cert-auth trusted-ca-file client-crl-file client-cert-file client-key-file auto-tls
  peer-cert-file peer-key-file peer-client-cert-auth peer-trusted-ca-file peer-client-cert-file
  peer-client-key-file peer-auto-tls peer-crl-file peer-skip-client-san-verification
  self-signed-cert-validity certificate-check-interval cipher-suites tls-min-version tls-max-version
  cors host-whitelist auth-token-ttl bcrypt-cost archive-interval archive-sync archive-sync-delay
  archive-sync-reads archive-takeover
  archive-restore-test-interval idle-exit archive-retention enable-pprof metrics listen-metrics-urls
  await-restore logger log-level log-format enable-log-rotation log-rotation-config-json
  enable-distributed-tracing distributed-tracing-service-name distributed-tracing-instance-id
  distributed-tracing-sampling-rate corrupt-check-time scrub-interval compact-hash-check-time
  compaction-batch-limit compaction-sleep-interval watch-progress-notify-interval
  warning-apply-duration warning-unary-request-duration downgrade-check-time
  bootstrap-defrag-threshold-megabytes force-new-cluster unsafe-no-fsync enable-v2 proxy
  proxy-failure-wait proxy-refresh-interval proxy-dial-timeout proxy-write-timeout
  proxy-read-timeout shutdown-grace-period ignore-cluster forbid-bootstrap
`);

/**
 * Flags that are no secret, but name users, keys, credential files or other machines. Only the log
 * and `cairn config check` show their values.
 */
const OPERATOR_FLAGS = namesIn(`
  initial-cluster discovery-srv discovery-srv-name discovery-endpoints discovery-cert discovery-key
  discovery-cacert discovery-server-name peer-discovery client-cert-allowed-cn
  client-cert-allowed-hostname peer-cert-allowed-cn peer-cert-allowed-hostname auth-token archive
  archive-endpoint archive-key-file audit-log audit-log-prefix audit-log-users audit-log-methods
  log-outputs distributed-tracing-address experimental-enable-v2v3 join-secret-file
`);

export type Audience = "public" | "operator";

/** Returns the value of a flag if the audience may see it, and a placeholder otherwise. */
export function shownValue<Value>(
  name: string,
  value: Value,
  audience: Audience = "operator",
): Value | "***" {
  const isListed = PUBLIC_FLAGS.has(name) || (audience === "operator" && OPERATOR_FLAGS.has(name));
  return isListed || value === "" ? value : "***";
}

function namesIn(text: string): ReadonlySet<string> {
  return new Set(text.trim().split(/\s+/));
}
