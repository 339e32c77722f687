/**
 * `check perf` and `check datascale`: measure whether a cluster is fast enough, and how much memory
 * the data takes.
 */
import { boolFlag, type Command, ExitCode, ExitError, stringFlag } from "../args/index.ts";
import type { LoadResult } from "../bench/load/load-run.ts";
import { errorLines, modelOf, runPuts } from "./check-load.ts";
import type { ControlContext } from "./context.ts";
import { residentBytes } from "./resident-bytes.ts";
import { withSession } from "./session.ts";

const DURATION_MS = 60_000;
/** Fraction of the requested write rate that a cluster must reach. */
const THROUGHPUT_MIN = 0.9;
const SLOWEST_SECONDS_MAX = 0.5;
const DEVIATION_SECONDS_MAX = 0.1;
const MEBI = 1024 * 1024;

const PERF_MODELS = {
  s: { clients: 50, ratePerSecond: 150 },
  m: { clients: 200, ratePerSecond: 1000 },
  l: { clients: 500, ratePerSecond: 8000 },
  xl: { clients: 1000, ratePerSecond: 15_000 },
};

const SCALE_MODELS = {
  s: { clients: 50, total: 10_000 },
  m: { clients: 200, total: 100_000 },
  l: { clients: 500, total: 1_000_000 },
  xl: { clients: 1000, total: 3_000_000 },
};

const flagsOf = (prefix: string) => [
  stringFlag("load", "workload size: s(small), m(medium), l(large), xl(xLarge)", "s"),
  stringFlag("prefix", "prefix for the test keys, which are deleted afterwards", prefix),
  boolFlag("auto-compact", "compact the history afterwards"),
  boolFlag("auto-defrag", "defragment the members afterwards"),
];

const perf: Command<ControlContext> = {
  name: "perf",
  usage: "[options]",
  short: "Runs a one-minute load test to check whether the cluster is fast enough",
  flags: flagsOf("/etcdctl-check-perf/"),
  async run(context, flags) {
    const model = modelOf(PERF_MODELS, flags.text("load"));
    await withSession(context, flags, async (session) => {
      const plan = { ...model, total: Number.POSITIVE_INFINITY, durationMs: DURATION_MS };
      const { lines, isFast } = verdictOf(await runPuts(session, flags, plan), model.ratePerSecond);
      context.io.stdout.write(`${lines.join("\n")}\n`);
      if (!isFast) throw new ExitError(ExitCode.error, null);
    });
  },
};

/** Judges a load run, with etcd's messages. */
export function verdictOf(
  result: LoadResult,
  ratePerSecond: number,
): { lines: string[]; isFast: boolean } {
  const { latencies, elapsedMs } = result;
  const rate = latencies.count / (elapsedMs / 1000);
  const slowest = latencies.maxMs / 1000;
  const deviation = latencies.deviationMs / 1000;
  const errors = errorLines(result);
  const isRateMet = rate / ratePerSecond > THROUGHPUT_MIN;
  const isSteady = deviation <= DEVIATION_SECONDS_MAX;
  const isPrompt = slowest <= SLOWEST_SECONDS_MAX;
  const isFast = errors.length === 0 && isRateMet && isPrompt && isSteady;
  const writes = `${Math.floor(rate) + 1} writes/s`;
  const lines = [
    ...errors,
    isRateMet ? `PASS: Throughput is ${writes}` : `FAIL: Throughput too low: ${writes}`,
    (isPrompt ? "PASS: Slowest request took " : "Slowest request took too long: ") +
      `${slowest.toFixed(6)}s`,
    `${isSteady ? "PASS: Stddev is" : "Stddev too high:"} ${deviation.toFixed(6)}s`,
    isFast ? "PASS" : "FAIL",
  ];
  return { lines, isFast };
}

const datascale: Command<ControlContext> = {
  name: "datascale",
  usage: "[options]",
  short: "Measures the memory usage of a member for a given amount of data",
  long: "Memory usage is measured at the first endpoint that responds.",
  flags: flagsOf("/etcdctl-check-datascale/"),
  async run(context, flags) {
    const model = modelOf(SCALE_MODELS, flags.text("load"));
    await withSession(context, flags, async (session) => {
      const say = (line: string) => context.io.stdout.write(`${line}\n`);
      const memory = async (when: string): Promise<number> => {
        const bytes = await residentBytes(session);
        if (bytes > 0) return bytes;
        say(`FAIL: Could not read process_resident_memory_bytes ${when} the put operations.`);
        throw new ExitError(ExitCode.error, null);
      };
      const before = await memory("before");
      say(
        `Start data scale check for work load [${model.total} key-value pairs, ` +
          `1024 bytes per key-value, ${model.clients} concurrent clients].`,
      );
      let after = 0;
      const plan = { ...model, ratePerSecond: 0, durationMs: Number.POSITIVE_INFINITY };
      const result = await runPuts(session, flags, plan, async () => {
        after = await memory("after");
      });
      const errors = errorLines(result);
      if (errors.length > 0) {
        say(errors.join("\n"));
        throw new ExitError(ExitCode.error, null);
      }
      say(`PASS: Approximate system memory used : ${((after - before) / MEBI).toFixed(2)} MB.`);
    });
  },
};

export const checkCommand: Command<ControlContext> = {
  name: "check",
  usage: "<subcommand>",
  short: "Checks the performance of a cluster",
  commands: [perf, datascale],
};
