// Prometheus's evaluator runs the shipped rules over what real members export. Time is stretched: each scrape of the
// cluster stands for a minute, and the last one for a quarter of an hour.

import { describe, expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { hold, membersIn } from "../../support/faults/catalog.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { concurrentLongTest } from "../../support/long-test.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { lacks } from "../../support/requirements.ts";
import { runProgram } from "../../support/run-program.ts";

const RULES = join(repositoryDirectory, "deploy", "monitoring", "alerts.yml");
const USED_NAMES = new Set(readFileSync(RULES, "utf8").match(/\w+/g));
const HELD_MINUTES = 15;
/** These alerts judge the speed and the disk of the machine that runs the test. */
const OF_THE_MACHINE = "CairnPeersSlow|CairnDisk(Slow|Stalls|AlmostFull)";
const PAGE = "CairnNoFailureLeft";

const start = (size, options) =>
  ClusterProcesses.start({ command: cairnCommand("server"), size, ...options });

/** Returns the value of each series that the rules use. */
async function scrape({ members }) {
  const samples = new Map();
  for (const { name, place } of members) {
    const url = `http://127.0.0.1:${place.clientPort}/metrics`;
    const page = await fetch(url, { signal: AbortSignal.timeout(10_000) }).then(
      async (response) => `${await response.text()}\nup 1`,
      () => "up 0",
    );
    for (const [, metric, labels = "", value] of page.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
      const series = `${metric}{job="cairn",instance="${name}",${labels}}`;
      if (USED_NAMES.has(metric) && Number.isFinite(Number(value)))
        samples.set(series, Number(value).toFixed(3));
    }
  }
  return samples;
}

/** Returns the names of the alerts that fire at any time. */
async function alertsOf(cluster, earlier = []) {
  const scrapes = [...earlier, ...Array(HELD_MINUTES).fill(await scrape(cluster))];
  const input_series = [...new Set(scrapes.flatMap((each) => [...each.keys()]))].map((series) => ({
    series,
    values: scrapes.map((each) => each.get(series) ?? "stale").join(" "),
  }));
  const expr = `max_over_time(ALERTS{alertstate="firing",alertname!~"${OF_THE_MACHINE}"}[1d])`;
  const promql_expr_test = [{ expr, eval_time: `${scrapes.length - 1}m`, exp_samples: [] }];
  const tests = [{ interval: "1m", input_series, promql_expr_test }];
  const path = join(cluster.directory, "scrapes.json");
  writeFileSync(path, JSON.stringify({ rule_files: [RULES], tests }));
  const cmd = ["promtool", "test", "rules", path];
  const { code, stdout, stderr } = await runProgram({ cmd, limitMs: WAIT_MS });
  // promtool prints the samples that it did not expect.
  const names = new Set(`${stdout}${stderr}`.match(/(?<=alertname=")\w+/g));
  if (code !== 0 && names.size === 0) throw new Error(`${stdout}${stderr}`);
  return [...names].sort();
}

async function awaitAlerts(cluster, expected, isExact = true) {
  let names;
  const isDone = async () => {
    names = await alertsOf(cluster);
    const hasAll = expected.every((name) => names.includes(name));
    return hasAll && (!isExact || names.length === expected.length);
  };
  await cluster.wait(`the alerts ${expected}`, isDone).catch((error) => {
    throw new Error(`firing: ${names}\n${error.message}`);
  });
}

describe.skipIf(lacks("promtool"))("the alert rules, on real scrapes", () => {
  concurrentLongTest("are quiet for a single member", async () => {
    await using cluster = await start(1);
    expect(await alertsOf(cluster)).toEqual([]);
  });

  concurrentLongTest("are quiet for five members, also during a rolling restart", async () => {
    await using cluster = await start(5);
    const scrapes = [await scrape(cluster)];
    for (const _ of cluster.members) {
      const leader = await cluster.waitForLeader();
      await leader.terminate();
      scrapes.push(await scrape(cluster));
      cluster.restart(leader);
      await cluster.waitHealthy();
      scrapes.push(await scrape(cluster));
    }
    expect(await alertsOf(cluster, scrapes)).toEqual([]);
  });

  concurrentLongTest("page neither for a learner nor for a removed member", async () => {
    await using cluster = await start(3, { flags: ["--strict-reconfig-check=false"] });
    expect(await alertsOf(cluster)).toEqual([]);
    const learner = await cluster.make();
    const request = { peerURLs: [learner.advertisedPeerUrl], isLearner: true };
    await cluster.members[0].client.unary(method("Cluster", "MemberAdd"), request);
    await awaitAlerts(cluster, ["CairnMemberDown"]);
    cluster.restart(learner);
    await awaitAlerts(cluster, []);
    await learner.kill();
    await cluster.removeMember(learner);
    await awaitAlerts(cluster, []);
  });

  for (const [fault, role, expected] of [
    ["killed", "follower", [PAGE, "CairnMemberDown"]],
    ["isolated", "follower", [PAGE, "CairnNoLeader"]],
    ["cannot-dial", "follower", [PAGE, "CairnMemberImpaired"]],
    ["wrong-mtu", "follower", [PAGE, "CairnMemberImpaired"]],
    ["wrong-mtu", "all", [PAGE, "CairnMemberImpaired"]],
  ]) {
    concurrentLongTest(`page for the fault ${fault}/${role}`, async () => {
      await using cluster = await start(3, { proxied: true, electionMs: 2000 });
      const leader = await cluster.waitForLeader();
      await using _fault = await hold(cluster, fault, await membersIn(cluster, role));
      const request = { key: "k", value: "v".repeat(4000) };
      const put = () =>
        leader.client.unary(method("KV", "Put"), request, { timeoutMilliseconds: 1000 });
      const timer = setInterval(put, 1000);
      await awaitAlerts(cluster, expected, false).finally(() => clearInterval(timer));
    });
  }
});
