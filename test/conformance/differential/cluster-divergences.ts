// Differences that only clusters show; part of the table in divergence.ts. No step of a case shows them.

import type { Divergence } from "./divergence.ts";

export const clusterDivergences: readonly Divergence[] = [
  {
    id: "readyz-disk",
    section: "running",
    topic: "`/readyz` while the disk hangs",
    etcd: "Does not detect the problem",
    cairn: "The `disk` check [fails](../ARCHITECTURE.md#fitness)",
  },
  {
    id: "large-grant",
    section: "running",
    topic: "A grant that would make a role or user larger than 1/64 of the memory limit",
    etcd: "Accepted",
    cairn: "[Rejected](limits.md)",
  },
  {
    id: "health-memory",
    section: "running",
    topic: "`/health` at the memory limit",
    etcd: "There is no memory limit",
    cairn: "[Fails](limits.md#memory-limit) while the member rejects all writes",
  },
  {
    id: "lease-checkpoints",
    section: "clusters",
    topic: "Leases after a leader change",
    etcd:
      "Restart with their full TTL. The feature gate `LeaseCheckpoint`, which is off by default, " +
      "preserves a lease's remaining time, but only while more than five minutes are left",
    cairn:
      "The gate is on by default, and covers every lease whose TTL exceeds five minutes. " +
      "`--feature-gates=LeaseCheckpoint=false` turns it off",
  },
  {
    id: "held-calls",
    section: "clusters",
    topic: "Calls of the Go client to a member that cannot serve",
    etcd: "Wait or fail there",
    cairn:
      "Are retried at the next endpoint after about a tenth of their deadline, which counts toward " +
      "`MaxUnaryRetries`. `RangeStream`, and writes that require a leader or were already proposed, still fail",
  },
  {
    id: "read-leader-changed",
    section: "clusters",
    topic: "Reads during a leader change",
    etcd: "Fail with `etcdserver: leader changed`",
    cairn: "Wait for the new leader, up to the request timeout",
  },
  {
    id: "wiped-member",
    section: "clusters",
    topic: "A member without its data directory",
    etcd: "Can start under its old ID with `--initial-cluster-state=existing`",
    cairn:
      "Refuses to start, because its vote could lose acknowledged writes. Remove it and add it again, or " +
      "run `cairn util repair`",
  },
  {
    id: "first-member-without-data",
    section: "clusters",
    topic: "A first member without its data, whose `--initial-cluster` lists only itself",
    etcd: "May catch up under its old ID",
    cairn: "[Exits](recovery.md#a-first-member-without-its-data) when a former peer connects",
  },
  {
    id: "force-new-cluster-whole-log",
    section: "clusters",
    topic: "`--force-new-cluster`",
    etcd: "Drops the log entries after this member's commit index, and reuses revisions",
    cairn:
      "Keeps the entries, because they may be acknowledged writes. If the other voters were a majority, " +
      "it [raises the revision and compacts](recovery.md#revisions-after-a-recovery). " +
      "A [forgotten flag](recovery.md#force-a-new-cluster) is refused",
  },
  {
    id: "last-voter",
    section: "failures",
    topic: "Removing the last voter",
    etcd: "Is allowed with `--strict-reconfig-check=false`, and destroys the cluster",
    cairn: "Fails with `etcdserver: re-configuration failed due to not enough started members`",
  },
  {
    id: "member-update-urls",
    section: "failures",
    topic: "MemberUpdate with invalid URLs",
    etcd: "Is accepted, and crashes the other members",
    cairn: "Fails with `etcdserver: given member URLs are invalid`",
  },
  {
    id: "member-changes-in-turn",
    section: "failures",
    topic: "Two concurrent membership changes",
    etcd: "The second can be dropped without a response",
    cairn: "They run in turn",
  },
  {
    id: "member-behind-nat",
    section: "clusters",
    topic: "A member behind NAT or a proxy",
    etcd: "Takes part if it can connect to its peers",
    cairn:
      "Must also accept connections on its registered peer URL, as must a new self-managed member. " +
      "A proxy must pass TCP or HTTP upgrades",
  },
  {
    id: "names-before-start",
    section: "details",
    topic: "Unstarted members",
    etcd: "Have a name if they are in `--initial-cluster`, so `member list` shows them as started",
    cairn: "Have no name, and are shown as unstarted",
  },
];
