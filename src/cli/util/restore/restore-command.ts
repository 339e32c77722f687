/** `snapshot restore`: the command and its flags, for etcdutl and etcdctl. */
import { boolFlag, type Command, type FlagSpec, stringFlag, uint64Flag } from "../../args/index.ts";
import type { UtilityContext } from "../context.ts";

const LONG = `Creates the data directory for a member of a new cluster from a snapshot of etcd or cairn. The snapshot
contains keys with their history, leases, users, roles and alarms. The members are new.

For a cluster of several members, run the command for each of them, with the same file, --initial-cluster
and --initial-cluster-token.`;

export const RESTORE_FLAGS = [
  stringFlag(
    "data-dir",
    "where to write the member's data (must be empty or missing; default: NAME.etcd)",
  ),
  stringFlag("wal-dir", "where to write the write-ahead log (default: in the data directory)"),
  stringFlag("name", "the member's name", "default"),
  stringFlag(
    "initial-cluster",
    "members of the new cluster: name=URL, comma separated",
    "default=http://localhost:2380",
  ),
  stringFlag(
    "initial-cluster-token",
    "token from which the cluster and member ids are computed",
    "etcd-cluster",
  ),
  stringFlag("initial-advertise-peer-urls", "the member's own peer URLs", "http://localhost:2380"),
  boolFlag("skip-hash-check", "accept a file without a checksum, such as a copied database"),
  uint64Flag(
    "bump-revision",
    "raise the revision by this number, so that no client has seen a newer one",
  ),
  boolFlag(
    "mark-compacted",
    "mark older revisions as compacted, so that watchers start over (needs --bump-revision)",
  ),
  uint64Flag("initial-memory-map-size", "accepted for compatibility with etcd, without effect"),
];

/** Flags that describe the new member and its cluster, other than --data-dir. */
export const MEMBER_FLAG_NAMES = [
  "wal-dir",
  "name",
  "initial-cluster",
  "initial-cluster-token",
  "initial-advertise-peer-urls",
];

/** Flags whose defaults in etcdutl's help differ from etcdctl's. */
const OWN: Readonly<Record<string, Partial<FlagSpec>>> = {
  "initial-memory-map-size": { default: String(10 * 1024 ** 3) },
};

export const restoreCommand: Command<UtilityContext> = {
  name: "restore",
  usage: "<filename> --data-dir {output dir} [options]",
  short: "Creates a member's data directory from a saved snapshot",
  long: LONG,
  flags: RESTORE_FLAGS.map((flag) => ({ ...flag, ...OWN[flag.name] })),
  run: async (context, flags) => (await import("./run-restore.ts")).runRestore(context, flags),
};
