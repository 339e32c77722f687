/** The server flags that `random-settings.ts` does not draw. A new flag must be drawn there, or listed here. */

/** Flags that the profile or the operator of a simulation chooses, with the file that sets them. */
export const CHOSEN_FLAGS: Readonly<Record<string, string>> = {
  "in-memory": "archive/instance.ts",
  "force-new-cluster": "archive/instance.ts",
  "archive-sync": "archive/instance.ts",
  "archive-sync-reads": "archive/instance.ts",
  "archive-interval": "archive/instance.ts",
  "archive-retention": "archive/instance.ts",
  "initial-cluster": "managed/instance.ts",
  "initial-cluster-token": "archive/instance.ts",
  "self-managed": "disk/run.ts",
  "wake-after-crash": "managed/instance.ts",
  "ignore-cluster": "managed/instance.ts",
  "shutdown-grace-period": "managed/operator.ts",
};

/** Flags that cannot change the outcome of a simulation, by the reason. */
export const IRRELEVANT_FLAGS: Readonly<Record<string, string>> = {
  "It only selects what the command line reads or prints.": "config-file version",
  "It names a member, a path or an address, and each simulation assigns those.": `name data-dir
    wal-dir initial-advertise-peer-urls advertise-client-urls initial-cluster-state archive
    archive-endpoint peer-discovery witness`,
  "Simulated members have no sockets, because requests reach their services directly.": `
    listen-peer-urls listen-client-urls listen-client-http-urls listen-metrics-urls
    max-concurrent-streams enable-grpc-gateway console grpc-keepalive-min-time
    grpc-keepalive-interval grpc-keepalive-timeout socket-reuse-port raft-read-timeout cors
    host-whitelist`,
  "It secures connections, which the simulated network does not have.": `cert-file key-file
    client-cert-auth trusted-ca-file client-crl-file client-cert-allowed-cn
    client-cert-allowed-hostname auto-tls peer-cert-file peer-key-file peer-client-cert-auth
    peer-trusted-ca-file peer-cert-allowed-cn peer-cert-allowed-hostname peer-client-cert-file
    peer-client-key-file peer-auto-tls peer-crl-file peer-skip-client-san-verification
    self-signed-cert-validity certificate-check-interval cipher-suites tls-min-version
    tls-max-version join-secret join-secret-file`,
  "Discovery only yields the initial cluster, before a member exists.": `discovery-srv
    discovery-srv-name discovery-token discovery-endpoints discovery-dial-timeout
    discovery-request-timeout discovery-keepalive-time discovery-keepalive-timeout
    discovery-insecure-transport discovery-insecure-skip-tls-verify discovery-cert discovery-key
    discovery-cacert discovery-server-name discovery-auth-token discovery-user discovery-password`,
  "It only changes logs, metrics and traces.": `audit-log audit-log-prefix audit-log-users
    audit-log-methods enable-pprof metrics log-outputs log-level log-format enable-log-rotation
    log-rotation-config-json enable-distributed-tracing distributed-tracing-address
    distributed-tracing-service-name distributed-tracing-instance-id
    distributed-tracing-sampling-rate bootstrap-defrag-threshold-megabytes`,
  "It configures bcrypt or signed tokens, which the simulations replace because they take real time.":
    "auth-token bcrypt-cost",
  "It names a key outside of the member. The main simulation encrypts archives with a key of its own.":
    "archive-key-file archive-key-command",
  "It starts or ends a process, and only the simulated operators may do that.":
    "archive-restore-test-interval idle-exit",
  "It makes a member refuse to start or to serve until an operator acts, and changes nothing else.":
    "forbid-bootstrap await-restore archive-takeover",
  "It only applies to the entries of etcd's log, which no simulation has.": "previous-etcd-version",
  "It gives up the durability that the simulations check.": "unsafe-no-fsync",
};
