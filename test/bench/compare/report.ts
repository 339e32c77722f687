/** The generated part of docs/benchmarks.md: the headline table, the machine, and a table of all other rows. */
import { COST_SCENARIOS } from "./costs.ts";
import { DEGRADED_SCENARIOS, P99 } from "./degraded/scenarios.ts";
import type { Result } from "./run.ts";
import { KUBERNETES_SCENARIOS, type Measurement, type Row, SCENARIOS } from "./workloads.ts";

const END = "<!-- to here -->";

export const TABLE_HEAD =
  "| load | figure | etcd | cairn | factor | cairn AOT |\n|---|---|--:|--:|--:|--:|";
const DEGRADED_HEAD =
  "| situation | figure | etcd | cairn | factor | etcd's p99 in ms | cairn's p99 in ms | incidents |\n" +
  "|---|---|--:|--:|--:|--:|--:|---|";

const COSTS_HEAD =
  "### Where cairn costs more\n\n" +
  "`npm run bench:compare -- --only costs` measures [single operations](internals/benchmark-method.md#single-operations) on one member.\n\n" +
  "| CPU time in ms | etcd | cairn | factor |\n|---|--:|--:|--:|";

export function reportText(about: string, results: ReadonlyMap<Measurement, Result>): string {
  const table = (isHeadline: boolean) => {
    const lines = SCENARIOS.flatMap(({ measurements }) => measurements).flatMap((measurement) => {
      const rows = measurement.rows.filter((row) => Boolean(row.isHeadline) === isHeadline);
      return tableLines({ ...measurement, rows }, results.get(measurement));
    });
    return [TABLE_HEAD, ...lines].join("\n");
  };
  return [table(true), about, "The same run also measured these loads:", table(false)].join("\n\n");
}

export function kubernetesText(about: string, results: ReadonlyMap<Measurement, Result>): string {
  const measurement = KUBERNETES_SCENARIOS[0]!.measurements[0]!;
  const result = results.get(measurement);
  const lines = measurement.rows.map((row) => {
    const cells = result === undefined ? ["", "", "failed"] : cellsOf(result, row);
    return `| ${[row.unit, ...cells].join(" | ")} |`;
  });
  const head = `| ${measurement.name} on three members | etcd | cairn | factor |\n|---|--:|--:|--:|`;
  return [head, ...lines, "", about].join("\n");
}

export function costsText(about: string, results: ReadonlyMap<Measurement, Result>): string {
  const lines = COST_SCENARIOS.flatMap(({ measurements }) => measurements).flatMap((measurement) =>
    measurement.rows.map((row, at) => {
      const result = results.get(measurement);
      const cells = result === undefined ? ["", "", "failed"] : cellsOf(result, row);
      const name = at === 0 ? measurement.name : `its ${row.unit}`;
      return `| ${[name, ...cells].join(" | ")} |`;
    }),
  );
  return [COSTS_HEAD, ...lines, "", about].join("\n");
}

export function degradedText(about: string, results: ReadonlyMap<Measurement, Result>): string {
  const measurements = DEGRADED_SCENARIOS.flatMap((scenario) => scenario.measurements);
  const lines = measurements.map((each) => situationLine(each, results.get(each)));
  return [DEGRADED_HEAD, ...lines, "", about].join("\n");
}

/** Returns the row of a degraded situation, with its first figure, its p99 latency and its incidents. */
function situationLine({ name, rows }: Measurement, result: Result | undefined): string {
  const first = rows[0]!;
  if (result === undefined) return `| ${name} | ${first.unit} |  |  | failed |  |  |  |`;
  const [etcdP99, cairnP99] = cellsOf(result, P99);
  const isBehind = result.cairn.p99Ms! > result.etcd.p99Ms!;
  const cells = [
    ...cellsOf(result, first),
    ...(rows.includes(P99) ? [etcdP99, isBehind ? `**${cairnP99}**` : cairnP99] : ["", ""]),
    incidentsOf(result, rows),
  ];
  return `| ${[name, first.unit, ...cells].join(" | ")} |`;
}

/** Lists the incidents that occurred. The count is bold if cairn had more of them than etcd. */
function incidentsOf({ highest: { etcd, cairn } }: Result, rows: readonly Row[]): string {
  return rows
    .filter(({ key, isCount }) => isCount && etcd[key]! + cairn[key]! > 0)
    .map(({ key, unit }) => {
      const ofCairn = cairn[key]! > etcd[key]! ? `**${cairn[key]}**` : cairn[key];
      return `${unit}: etcd ${etcd[key]}, cairn ${ofCairn}`;
    })
    .join("; ");
}

/** A measurement without a result keeps its rows, so that a failure cannot hide a bad figure. */
export function tableLines({ name, rows }: Measurement, result: Result | undefined): string[] {
  return rows.map((row, at) => {
    const cells = result === undefined ? ["", "", "failed"] : cellsOf(result, row);
    return `| ${[at === 0 ? name : "", row.unit, ...cells, aotCell(result, row)].join(" | ")} |`;
  });
}

/** The figure is bold if it is behind etcd's. */
function aotCell(result: Result | undefined, { key, digits, isRate }: Row): string {
  if (result?.aot === undefined) return "";
  const [own, ofEtcd] = [result.aot[key]!, result.etcd[key]!];
  const text = figure(own, digits);
  const isBehind = text !== figure(ofEtcd, digits) && (isRate ? own < ofEtcd : own > ofEtcd);
  return isBehind ? `**${text}**` : text;
}

function cellsOf(result: Result, row: Row): string[] {
  const { etcd, cairn } = row.isCount ? result.highest : result;
  const figures = [etcd, cairn].map((each) => figure(each[row.key]!, row.digits));
  return [...figures, factorOf(result, row)];
}

/** With commas between thousands. */
export function figure(value: number, digits: number): string {
  const shown = value >= 1000 ? 0 : digits;
  return value.toLocaleString("en-US", {
    minimumFractionDigits: shown,
    maximumFractionDigits: shown,
  });
}

/** Returns how many times better cairn is, with the range of the rounds. The factor is bold if cairn is behind. */
function factorOf(result: Result, { key, isRate, isCount }: Row): string {
  if (isCount) return result.highest.cairn[key]! > result.highest.etcd[key]! ? "**more**" : "";
  const oriented = (ratio: number) => (isRate ? ratio : 1 / ratio);
  const factor = oriented(result.cairn[key]! / result.etcd[key]!);
  if (!Number.isFinite(factor)) return "";
  const range = result.spread[key]!.map(oriented).sort((a, b) => a - b);
  const [text, low, high] = [factor, ...range].map((value) =>
    figure(value, value < 2 ? 2 : value < 100 ? 1 : 0),
  );
  const shown = factor < 1 && text !== "1.00" ? `**${text}**` : text!;
  return result.rounds === 1 || !range.every(Number.isFinite) ? shown : `${shown} (${low}–${high})`;
}

/** The page with a new generated part; what people wrote around it stays. */
export function replaceGenerated(
  page: string,
  text: string,
  command = "npm run bench:compare",
): string {
  const begin = `<!-- ${command} writes from here -->`;
  const from = page.indexOf(begin);
  const to = page.indexOf(END, from);
  if (from < 0 || to < 0) throw new Error(`the page has no "${begin}" before "${END}"`);
  return `${page.slice(0, from + begin.length)}\n\n${text}\n\n${page.slice(to)}`;
}
