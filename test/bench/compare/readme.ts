/** The README's table: a few rows with plain names, and the row in which the default executable is furthest behind. */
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
  const names = new Map(
    ROWS.map(([name, load, key]) => [
      all.find((row) => row.load.startsWith(load) && row.key === key),
      name,
    ]),
  );
  const [worst] = all.filter(({ factor }) => factor >= 0).sort((a, b) => a.factor - b.factor);
  if (worst) {
    const unit = worst.unit.replace(/^(?!p\d)./, (letter) => letter.toUpperCase());
    names.set(
      worst,
      `${names.get(worst) ?? `${unit} for ${worst.load}`} (cairn's worst result of that run)`,
    );
  }
  const lines = [...names].map(([{ values, digits }, name]) => {
    const cells = values.map((value) =>
      value === undefined ? "not measured" : figure(value, digits),
    );
    return `| ${[name, ...cells].join(" | ")} |`;
  });
  return [`| | etcd ${etcdVersion} | cairn | cairn AOT |`, "|---|--:|--:|--:|", ...lines].join(
    "\n",
  );
}
