import { expect, test } from "bun:test";
import { QuietCluster } from "../scenarios/quiet-cluster.ts";
import { ProgressCheck } from "./progress-check.ts";

function handOver({ cluster }) {
  const { process, member } = cluster.leader();
  process.input(0, () => member.handOver(() => {}));
}

test.each([
  ["needless-election", handOver],
  ["needless-snapshot", ({ network }) => (network.counts.snapshots += 3)],
  ["lost-lease", ({ cluster }, leases) => leases.set(cluster.leader(), 1n)],
])("%s is still reported after an excused handover", (rule, cause) => {
  const quiet = new QuietCluster(3);
  quiet.start();
  const { world, cluster, network } = quiet;
  const [violations, leases] = [[], new Map()];
  const recorder = { violations, report: (violation) => violations.push(violation.rule) };
  const check = new ProgressCheck({ world, cluster, network, recorder }, { leases });
  const first = check.begin();
  check.mayHandOver = (leader) => leader === first;
  handOver(quiet);
  check.demandLeaderOnly(500);
  expect([cluster.leader() === first, violations]).toEqual([false, []]);
  cause(quiet, leases);
  check.demandLeaderOnly(500);
  expect(violations).toEqual([rule]);
});
