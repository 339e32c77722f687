/** Lists the checks of a running cluster. */
import { archive } from "./archive-checks.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { corruption, disk } from "./disk-checks.ts";
import { findingsOf, type NamedFinding } from "./finding.ts";
import { type ClusterCheck, namesOf, reporting } from "./member-check.ts";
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
import { witness } from "./witness-checks.ts";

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
  witness,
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

/** Runs all checks. A cluster whose writes fail is broken, even if no check has found a fault that explains it. */
export function diagnose(facts: ClusterFacts): NamedFinding[] {
  const findings = findingsOf(CLUSTER_CHECKS, facts);
  const failing = reporting(facts).filter(({ report }) => report.failsWrites);
  if (failing.length === 0 || findings.some(({ severity }) => severity === "fault"))
    return findings;
  const what = `Writes through ${namesOf(failing)} time out.`;
  const remedy =
    'Fix the other problems first. If there are none, search the logs for "slow fdatasync" and ' +
    '"lost TCP streaming connection". ' +
    "To find expensive requests, run: cairn ctl top";
  return [{ check: quorum.name, severity: "fault", what, remedy }, ...findings];
}
