// Holds one cell of the catalog, and records what an operator would see meanwhile: the metrics, the reports of the
// doctor, and whether writes succeed.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../cairn-command.ts";
import type { ClusterProcesses } from "../cluster/cluster-processes.ts";
import { WAIT_MS } from "../limits.ts";
import { repositoryDirectory } from "../reference.ts";
import { runProgram } from "../run-program.ts";
import { type Cell, hold, membersIn, partsOf } from "./catalog.ts";
import { runIsolated, startCell } from "./judged-cell.ts";

export const RULES = join(repositoryDirectory, "deploy", "monitoring", "alerts.yml");
export const SCRAPE_SECONDS = 5;

/** Values by series. A series has all of its labels except `job`. */
export type Scrape = Record<string, number>;

export interface Observation {
  readonly victims: readonly string[];
  /** The scrape before the fault. */
  readonly before: Scrape;
  readonly scrapes: readonly Scrape[];
  /** For each member, the result of every put through it: "OK" or the error. */
  readonly puts: Record<string, string[]>;
  readonly reports: readonly { seconds: number; findings: Record<string, string>[] }[];
}

const USED_NAMES = new Set(readFileSync(RULES, "utf8").match(/\w+/g));
/** Time for the elections and handovers with which a cluster gets over a fault. */
const SETTLE_MS = 20_000;
const SCRAPES = 5;
const REPORTS_MIN = 2;
/** Several packets of an ordinary network, and more than a starved link carries in a second. */
const PUT = { key: "/load", value: "v".repeat(6000) };
/** The default timeout of `cairn ctl`. */
const PUT_TIMEOUT_MS = 5000;
/** Bytes per second at which a member is still catching up when the observation ends. */
const CATCH_UP_RATE = 25_000;
const CATCHES_UP = /^(returns|joins|repairs)/;

export function observeCell(cell: Cell): Promise<Observation> {
  return runIsolated(import.meta.path, { cell });
}

/** Returns the series that the alert rules use. */
export async function scrape({ members }: ClusterProcesses): Promise<Scrape> {
  const samples: Scrape = {};
  const scrapeMember = async ({ name, endpoint }) => {
    // This is Prometheus's default timeout.
    const signal = AbortSignal.timeout(10_000);
    const page = await fetch(`http://${endpoint}/metrics`, { signal })
      .then(async (response) => (response.ok ? `${await response.text()}\nup 1` : "up 0"))
      .catch(() => "up 0");
    for (const [, metric, labels = "", value] of page.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
      if (USED_NAMES.has(metric) && Number.isFinite(Number(value)))
        samples[`${metric}{instance="${name}",${labels}}`] = Number(value);
    }
  };
  await Promise.all(members.map(scrapeMember));
  return samples;
}

async function runDoctor({ members }: ClusterProcesses) {
  const endpoints = `--endpoints=${members.map(({ endpoint }) => endpoint)}`;
  const cmd = [...cairnCommand("ctl"), "doctor", "-w", "json", endpoints];
  const startMs = performance.now();
  const { stdout, stderr } = await runProgram({ cmd, limitMs: WAIT_MS });
  if (stdout === "") throw new Error(stderr);
  const seconds = Math.round((performance.now() - startMs) / 1000);
  return { seconds, findings: JSON.parse(stdout).findings };
}

async function observe(cell: Cell): Promise<Observation> {
  const [name, role] = partsOf(cell);
  await using stack = new AsyncDisposableStack();
  const cluster = await startCell({ cell, kind: "cairn", command: cairnCommand("server") }, stack);
  const before = await scrape(cluster);
  const victims = await membersIn(cluster, role);
  const strength = CATCHES_UP.test(name) ? CATCH_UP_RATE : undefined;
  stack.use(await hold(cluster, name, victims, { strength }));

  const puts = Object.fromEntries(cluster.members.map((member) => [member.name, []]));
  const observedMs = performance.now() + SETTLE_MS;
  const put = async ({ name, client }) => {
    const isObserved = performance.now() > observedMs;
    const options = { timeoutMilliseconds: PUT_TIMEOUT_MS };
    const { error } = await client.unary(method("KV", "Put"), PUT, options);
    if (isObserved) puts[name].push(error === undefined ? "OK" : error.details);
  };
  const load = setInterval(() => cluster.members.forEach(put), 1000);
  stack.defer(() => clearInterval(load));
  await Bun.sleep(SETTLE_MS);

  const scraping = Promise.all(
    Array.from({ length: SCRAPES }, async (_, at) => {
      await Bun.sleep(at * SCRAPE_SECONDS * 1000);
      return scrape(cluster);
    }),
  );
  const reports = [];
  while (reports.length < REPORTS_MIN) {
    const pause = Bun.sleep(2 * SCRAPE_SECONDS * 1000);
    reports.push(await runDoctor(cluster));
    await pause;
  }
  const scrapes = await scraping;
  return structuredClone({
    victims: victims.map((member) => member.name),
    before,
    scrapes,
    puts,
    reports,
  });
}

if (import.meta.main) {
  await Bun.write(Bun.stdout, JSON.stringify(await observe(JSON.parse(process.argv[2]).cell)));
  process.exit(0);
}
