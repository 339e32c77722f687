/** Lists the checks of a running cluster. */
import { archive } from "./archive-checks.ts";
import { corruption, disk } from "./disk-checks.ts";
import type { ClusterCheck } from "./member-check.ts";
import { learners, members, size, versions } from "./membership-checks.ts";
import { network } from "./network-checks.ts";
import { oneCluster } from "./one-cluster.ts";
import { oneHistory } from "./one-history.ts";
import { peers } from "./peer-checks.ts";
import { clocks, cpu, files, watchers } from "./process-checks.ts";
import { quorum } from "./quorum-checks.ts";
import { lag, leader } from "./replication-checks.ts";
import { room } from "./room-checks.ts";
import { access, certificates } from "./security-checks.ts";
import { selfManagement } from "./self-managed-checks.ts";
import { settings } from "./settings-checks.ts";
import { alarms, history, memory, quotas, space } from "./space-checks.ts";

/** The first finding is the headline, so the checks for wrong reads and rejected writes come first. */
export const CLUSTER_CHECKS: readonly ClusterCheck[] = [
  oneHistory,
  quorum,
  alarms,
  memory,
  oneCluster,
  peers,
  members,
  selfManagement,
  corruption,
  disk,
  cpu,
  network,
  leader,
  lag,
  room,
  space,
  quotas,
  history,
  size,
  learners,
  archive,
  certificates,
  clocks,
  versions,
  files,
  watchers,
  settings,
  access,
];
