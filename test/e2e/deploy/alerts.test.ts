// Prometheus's evaluator runs the shipped rules, and those that the chart renders, over what real members export. Time is
// stretched by repeating the scrapes of a lasting state for a quarter of an hour. While a fault is held, the doctor has to
// agree with the clients, too. CAIRN_CELLS selects the faults with a regular expression; "." is the whole catalog.

import { expect } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { CELLS, FAULTS, partsOf } from "../../support/faults/catalog.ts";
import { observeCell, RULES, SCRAPE_SECONDS, scrape } from "../../support/faults/observed-cell.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import { find, render } from "../chart/render.ts";

const SCRAPES_PER_MINUTE = 60 / SCRAPE_SECONDS;
const HELD_MINUTES = 15;
/** These alerts judge the speed and the disk of the machine that runs the test. */
const OF_THE_MACHINE = /CairnPeersSlow|CairnDisk(Slow|Stalls|AlmostFull)/;
const PAGE = "CairnNoFailureLeft";
/** Share of the writes through a member that a busy machine may lose by itself. */
const HARMLESS_SHARE = 0.1;
const SELECTION =
  "^(killed/follower|isolated/follower|cannot-dial/follower|wrong-mtu/(follower|all)|starts-firewalled)";

const start = (size, options) =>
  ClusterProcesses.start({ command: cairnCommand("server"), size, ...options });

let chart;

/** Repeats the scrapes. Counters stay at their last value, so that no event happens twice. */
function held(scrapes) {
  const counters = Object.entries(scrapes.at(-1)).filter(([name]) =>
    /_(total|bucket)\{/.test(name),
  );
  const repeated = scrapes.map((each) => ({ ...each, ...Object.fromEntries(counters) }));
  const length = HELD_MINUTES * SCRAPES_PER_MINUTE;
  return Array.from({ length }, (_, at) => scrapes[at] ?? repeated[at % scrapes.length]);
}

/** Returns the names of the alerts that fire at any time, which must be the same for both sets of rules. */
async function allAlertsOf(scrapes) {
  chart ??= render({ monitoring: { enabled: true } });
  const job = find(chart, "ServiceMonitor").spec.endpoints[0].relabelings[0].replacement;
  // Thousands of counters of calls stay at zero, and would only slow down the evaluation.
  const matters = ([series, value]) =>
    value !== 0 || !series.startsWith("grpc_server_handled_total");
  const samples = [...new Set(scrapes)].flatMap(Object.entries).filter(matters);
  const input_series = [...new Set(samples.map(([series]) => series))].map((series) => ({
    series: series.replace("{", `{job="${job}",`),
    values: scrapes.map((each) => each[series]?.toFixed(3) ?? "stale").join(" "),
  }));
  const expr = 'max_over_time(ALERTS{alertstate="firing"}[1d])';
  const eval_time = `${(scrapes.length - 1) * SCRAPE_SECONDS}s`;
  const promql_expr_test = [{ expr, eval_time, exp_samples: [] }];
  const tests = [{ interval: `${SCRAPE_SECONDS}s`, input_series, promql_expr_test }];

  using stack = new DisposableStack();
  const directory = mkdtempSync(join(tmpdir(), "cairn-test-alerts-"));
  stack.defer(() => rmSync(directory, { recursive: true }));
  const write = (name, value) => {
    writeFileSync(join(directory, name), JSON.stringify(value));
    return join(directory, name);
  };
  const evaluate = async (rules) => {
    const path = write("scrapes.json", { rule_files: [rules], tests });
    const cmd = ["promtool", "test", "rules", path];
    const { code, stdout, stderr } = await runProgram({ cmd, limitMs: WAIT_MS });
    // promtool prints the samples that it did not expect.
    const names = new Set(`${stdout}${stderr}`.match(/(?<=alertname=")\w+/g));
    if (code !== 0 && names.size === 0) throw new Error(`${stdout}${stderr}`);
    return [...names].sort();
  };
  const names = await evaluate(RULES);
  expect(await evaluate(write("chart.json", find(chart, "PrometheusRule").spec))).toEqual(names);
  return names;
}

async function alertsOf(scrapes) {
  return (await allAlertsOf(scrapes)).filter((name) => !OF_THE_MACHINE.test(name));
}

const lastingAlerts = async (cluster) => alertsOf(held([await scrape(cluster)]));

async function awaitAlerts(cluster, expected) {
  let names;
  const isDone = async () => {
    names = await lastingAlerts(cluster);
    return Bun.deepEquals(names, expected);
  };
  await cluster.wait(`the alerts ${expected}`, isDone).catch((error) => {
    throw new Error(`firing: ${names}\n${error.message}`);
  });
}

needs("promtool", "helm").describe("the alert rules, on real scrapes", () => {
  long.test.concurrent("are quiet for a single member", async () => {
    await using cluster = await start(1);
    expect(await lastingAlerts(cluster)).toEqual([]);
  });

  for (const size of [3, 5]) {
    long.test.concurrent(
      `are quiet for ${size} members, also during a rolling restart`,
      async () => {
        await using cluster = await start(size);
        const scrapes = [await scrape(cluster)];
        for (const _ of cluster.members) {
          const leader = await cluster.waitForLeader();
          await leader.terminate();
          scrapes.push(await scrape(cluster));
          cluster.restart(leader);
          await cluster.waitHealthy();
          scrapes.push(await scrape(cluster));
        }
        // Each step of the restart takes a minute.
        const restart = scrapes.flatMap((each) => Array(SCRAPES_PER_MINUTE).fill(each));
        expect(await alertsOf([...restart, ...held([await scrape(cluster)])])).toEqual([]);
      },
    );
  }

  long.test.concurrent("page neither for a learner nor for a removed member", async () => {
    await using cluster = await start(3, { flags: ["--strict-reconfig-check=false"] });
    expect(await lastingAlerts(cluster)).toEqual([]);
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
});

needs("promtool", "helm", "linux", "root", "ip").describe("the alerts and the doctor", () => {
  const selection = new RegExp(process.env.CAIRN_CELLS ?? SELECTION);
  for (const cell of CELLS.filter((each) => selection.test(each))) {
    const [fault, role] = partsOf(cell);
    const { test } = long.needs({ [`the fault ${fault}`]: FAULTS[fault].isAvailable?.() ?? true });
    test.concurrent(`agree with the clients about ${cell}`, async () => {
      await judge(fault, role, await observeCell(cell));
    });
  }
});

async function judge(fault, role, { victims, before, scrapes, puts, reports }) {
  const alerts = await allAlertsOf([before, ...held(scrapes)]);
  const seen = JSON.stringify({ victims, alerts, puts, reports });
  const results = Object.values(puts);
  const failures = results.map((each) => each.filter((result) => result !== "OK"));
  // Of three members, one that serves no writes was the last spare one.
  const lost = results.filter((each) => !each.includes("OK"));
  if (lost.length > 0) expect(alerts, seen).toContain(PAGE);
  if (failures.some((each, at) => each.length > HARMLESS_SHARE * results[at].length)) {
    const ofFault = alerts.filter((name) => !OF_THE_MACHINE.test(name) || /disk/.test(fault));
    expect(ofFault, seen).not.toEqual([]);
  }

  // Clients send no writes to a member that takes no connections.
  const failsWrites = lost.flat().some((result) => !result.startsWith("No connection"));
  const isFlawless = failures.flat().length === 0;
  for (const { findings } of reports) {
    const isBroken = findings.some(({ severity }) => severity === "fault");
    if (failsWrites || lost.length > 1) expect(isBroken, seen).toBe(true);
    if (isFlawless) expect(isBroken, seen).toBe(false);
    if (lost.length > 0 && role !== "all") expect(findings[0].what, seen).toContain(victims[0]);
    if (lost.length > 0 && fault.startsWith("starts-"))
      expect(findings[0].remedy, seen).toMatch(/firewall|MTU/);
  }
}
