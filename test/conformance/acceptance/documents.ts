// What the five documents about etcd and Kubernetes that cairn is built for tell their readers to type. An invocation
// runs as it is printed, but for addresses and folders, with the real program and with ours; others have a test of
// their own.

export interface Invocation {
  readonly row: string;
  readonly tool: "etcdctl" | "etcdutl";
  readonly words: readonly string[];
}

function invocations(tool: Invocation["tool"], lines: Record<string, string>): Invocation[] {
  return Object.entries(lines).map(([row, line]) => ({
    row: `${row}: ${tool} ${line}`,
    tool,
    words: line.split(" ").map((word) => (word === '""' ? "" : word)),
  }));
}

/** In this order: later ones see what earlier ones wrote. */
export const INVOCATIONS: readonly Invocation[] = [
  ...invocations("etcdctl", {
    "data model": "put /registry/pods/default/a 1",
    "data model 2": "put /registry/pods/default/b 2",
    "data model 3": "get /registry/pods --prefix --keys-only",
    MVCC: "get /registry/pods/default/a --rev 2",
    "1c.1": "snapshot save snapshot.db",
    "1c.12": "--cacert= --cert= --key= snapshot save",
    "1c.12 with a file": "--cacert= --cert= --key= snapshot save f.db",
    "1c.15": "endpoint health",
    "1c.16": "member list",
    "1c.17": "member remove 8211f1d0f64f3269",
    "1c.20": "endpoint health -w json",
    "1c.22": "endpoint status --write-out=bogus",
    "1c.23": "compaction 1000",
    "1c.23 again": "compaction 2",
    "1c.23 shortened": "compact 2",
    "1c.24": 'del --prefix "" --from-key 1000',
    // The row's `restore` is a command of cairn, so another unknown word stands in for it.
    "1c.26": "backup save backup.db",
    "1c.13": "endpoint --nosuch",
    "defrag, quota": "defrag",
    "defrag, quota 2": "alarm disarm",
    lease: "lease grant",
    "user auth": "auth status",
    "user auth 2": "role list",
  }),
  ...invocations("etcdutl", {
    "1c.8": "--write-out=table snapshot status snapshot.db",
    "1c.9": "--data-dir snapshot restore snapshot.db",
  }),
];

/** Commands that etcd has since 3.6 or not at all, and a part of what they say. */
export const LATER: readonly (readonly [command: string, code: number, said: string])[] = [
  ["downgrade validate", 128, "Error: TARGET_VERSION not provided"],
  ["downgrade validate 3.5", 1, "Error: etcdserver: invalid downgrade target version"],
  ["downgrade validate x", 1, "Error: etcdserver: wrong downgrade target version format"],
  ["downgrade validate 3.6", 0, "Downgrade validate success, cluster version 3.7"],
  ["downgrade enable 3.6", 0, "Downgrade enable success, cluster version 3.7"],
  ["downgrade enable 3.5", 1, "Error: etcdserver: cluster has a downgrade job in progress"],
  ["downgrade cancel", 0, "Downgrade cancel success, cluster version 3."],
  ["downgrade cancel", 0, "Downgrade cancel success, cluster version 3."],
  ["config set quota-backend-bytes 7GiB", 0, "It overrides --quota-backend-bytes=100000000"],
  ["endpoint status -w json", 0, '"dbSizeQuota":7516192768'],
  ["config set max-txn-ops many", 1, 'desc = etcdserver: invalid value "many" for max-txn-ops'],
  ["config set name x", 1, "desc = etcdserver: name cannot be changed at run time"],
  ["config set auto-compaction-retention 5", 0, "auto-compaction-retention is 5 on all members"],
  [
    "config set max-request-bytes 64MiB",
    1,
    "max-request-bytes must be between 4096 and 33554432 when",
  ],
  ["config set max-request-bytes 4KiB", 0, "It overrides --max-request-bytes="],
  ["config set max-learners 3", 0, "max-learners is 3 on all members"],
  ["config unset max-request-bytes", 0, "each member uses its own --max-request-bytes again"],
  ["config list", 0, "quota-backend-bytes"],
  ["config unset quota-backend-bytes", 0, "each member uses its own --quota-backend-bytes again"],
  ["endpoint status -w json", 0, '"dbSizeQuota":100000000'],
  ["quota set /registry/events/ 500M --rate=200/s", 0, "|  500M |    0 |   0 % | 200/s |"],
  ["quota set /registry/events/ 500X", 128, 'invalid size "500X"'],
  ["quota list -w json", 0, '"limit_bytes":524288000,"used_bytes":0,"puts_per_second":200'],
  ["quota remove /registry/events/", 0, "/registry/events/ no longer has a quota"],
  ["quota set /registry/ 1G", 0, "|    1G |"],
  ["quota set /registry/ none", 0, "/registry/ no longer has a quota"],
  ["quota remove /registry/events/", 1, "desc = etcdserver: this prefix has no quota"],
];

const START = "test/e2e/member/server-start.test.ts";
const RUN = "test/e2e/member/server-run.test.ts";
const PROCESS = "test/e2e/member/process.test.ts";
const RESTORE = "test/e2e/recovery/restore.test.ts";
const CONTROL = "src/cli/ctl/etcdctl-reference.test.ts";

/** Rows that need more than one invocation: the file, and a text in it. */
export const HELD: Readonly<Record<string, readonly [file: string, text: string]>> = {
  "1a.1 one node": [PROCESS, "starts with the lines that scripts wait for"],
  "1a.1 without an advertised URL": ["src/member/settings/config-checks.ts", "is required when"],
  "1a.2 several URLs": [RUN, "gRPC and HTTP on URLs of their own"],
  "1a.3 three nodes": ["test/e2e/security/auto-tls.test.ts", "three members talk"],
  "1a.5 auto compaction": ["src/cli/member/settings.test.ts", "retentionOf %s %s"],
  "1a.7 certificates with http": [RUN, "certificates with http URLs are ignored with a warning"],
  "1a.9 --key of a server": [START, "--nosuch"],
  "1a.12 flag and variable": [PROCESS, "refuses an option given as flag and as variable"],
  "1a.13 environment alone": [RUN, "everything can come from the environment"],
  "1a.14 --version": [START, "%s is four lines"],
  "1b Type=notify": [RUN, "successfully notified init daemon"],
  "1b stop": [RUN, "ends it in good order"],
  "1b data directory 0755": [RUN, "odd data directories are warned about and used"],
  "1c.2 etcdctl snapshot restore": ["src/cli/ctl/snapshot-commands.ts", "snapshot restore"],
  "1c.2 etcdutl snapshot restore": [
    "src/cli/util/etcdutl-reference.test.ts",
    "a restore goes to NAME.etcd unless it is told where",
  ],
  "1c.3 restore": [RESTORE, "one member, from"],
  "1c.14 TLS by options": ["src/cli/ctl/etcdctl-tls.test.ts", "however the endpoint is named"],
  "1c.18 member add": [CONTROL, "members and maintenance"],
  "1e client calls": ["test/e2e/client/clients.test.ts", "keys, prefixes, txns, leases, watches"],
  "2 watch": ["test/conformance/differential/watch.test.ts", "watch"],
  "2 lock, election": ["src/cli/ctl/etcdctl-lock.test.ts", "lock"],
  "2 restore every member": [RESTORE, "three members, each from the same file"],
  "2 quorum": ["test/soak/cluster-faults.test.ts", "through kills, cuts, pauses"],
  "2 learner": ["test/conformance/differential/cluster-membership.test.ts", "earner"],
  "2 certificates rotate": ["test/e2e/security/rotation.test.ts", "rotated under load"],
  "2 limits": ["test/conformance/differential/limits.test.ts", "limit"],
  "2 upgrade": ["test/e2e/migration/takeover.test.ts", "all stop, all start as cairn"],
};
