/** The README's table: a few rows with plain names, and a sentence on the default executable's worst result. */
import { figure } from "./report.ts";
import type { Result } from "./run.ts";
import { type Measurement, SCENARIOS } from "./workloads.ts";

/** Each has the name of the row, the start of its measurement's name, and the figure. */
const ROWS = [
  ["Puts per second, 64 clients", "puts by 64 clients", "perSecond"],
  ["Reads per second, 64 clients", "reads by 64 clients", "perSecond"],
  ["Seconds without writes after the leader's process is killed", "failover", "seconds"],
  ["Median latency at 100 puts per second, in ms", "a quiet control plane", "p50Ms"],
  ["p99.9 latency at 100 puts per second, in ms", "a quiet control plane", "p999Ms"],
  [
    "MiB of anonymous memory per member at 100 puts per second",
    "a quiet control plane",
    "anonymousMiB",
  ],
];

export function readmeText(etcdVersion: string, results: ReadonlyMap<Measurement, Result>): string {
  const all = SCENARIOS.flatMap(({ measurements }) => measurements).flatMap((measurement) =>
    measurement.rows.map((row) => {
      const result = results.get(measurement);
      const values = [result?.etcd, result?.cairn, result?.aot].map((each) => each?.[row.key]);
      const factor = row.isRate ? values[1] / values[0] : values[0] / values[1];
      return { ...row, load: measurement.name, values, factor };
    }),
  );
  const lines = ROWS.map(([name, load, key]) => {
    const row = all.find((each) => each.load.startsWith(load) && each.key === key);
    return `| ${[name, ...cellsOf(row)].join(" | ")} |`;
  });
  const table = [`| | etcd ${etcdVersion} | cairn | cairn AOT |`, "|---|--:|--:|--:|", ...lines];
  const [worst] = all.filter(({ factor }) => factor >= 0).sort((a, b) => a.factor - b.factor);
  return [...table, ...(worst ? ["", worstResultText(worst)] : [])].join("\n");
}

function worstResultText(row): string {
  const [etcd, cairn] = cellsOf(row);
  const [, quantity, unit = ""] = /^(.*?)(?: in( ms| MiB))?$/.exec(row.unit);
  const subject = quantity.replace(/^per second/, "rate $&").replace(/^p\d[\d.]*$/, "$& latency");
  const figures = `${cairn}${unit}, against ${etcd}${unit} for etcd`;
  return `cairn's worst result in that run was the ${subject} with the load "${row.load}": ${figures}.`;
}

function cellsOf({ values, digits }): string[] {
  return values.map((value) => (value === undefined ? "not measured" : figure(value, digits)));
}
