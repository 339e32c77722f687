/** `cairn bench watch-latency`: measures the time from a put to its event at the watchers. */
import { boolFlag, type Command, type FlagSet, sizeFlag } from "../args/index.ts";
import { CONNECTION_FLAGS, CONNECTIONS_MAX, targetOf } from "./connection-flags.ts";
import { ASCII_FLAG, type BenchContext, styleOf } from "./context.ts";
import { WATCH_PREFIX, type WatchPlan, WatchRun } from "./load/watch-run.ts";
import { KEY_BYTES_MAX, RATE_MAX, VALUE_BYTES_MAX } from "./load-flags.ts";
import { badFlag, boundedNumber, countFlag } from "./number-flags.ts";
import { watchJson, watchReportText } from "./report/watch-report.ts";
import { superviseRun } from "./supervise-run.ts";

const STREAMS_MAX = 100_000;
const WATCHERS_MAX = 100_000;
const PUTS_MAX = 10_000_000;

export const watchLatencyCommand: Command<BenchContext> = {
  name: "watch-latency",
  short: "Measures the time from a put to its watch event",
  long:
    "Opens --streams watch streams with --watchers-per-stream watchers each, all on the same key. It then\n" +
    "writes to the key, and reports how long each event takes to arrive after its put's scheduled start.",
  flags: [
    ...CONNECTION_FLAGS,
    countFlag("streams", "number of watch streams, distributed across --conns connections", 10),
    countFlag("watchers-per-stream", "number of watchers on each stream", 10),
    countFlag("put-total", "number of puts", 1000),
    countFlag(
      "put-rate",
      "puts per second (0: send each put as soon as the previous one completes)",
      100,
    ),
    sizeFlag("key-size", `size of the watched key in bytes, after the prefix ${WATCH_PREFIX}`, 32),
    sizeFlag("val-size", "size of a value in bytes, at least 8", 32),
    boolFlag("prev-kv", "request the previous value with each event"),
    boolFlag("json", "print the report as JSON"),
    ASCII_FLAG,
  ],
  async run(context, flags) {
    if (flags.words.length > 0) badFlag("watch-latency takes no arguments");
    const plan = watchPlan(flags);
    const run = new WatchRun(await targetOf(context, flags), plan, context.clock);
    const isJson = flags.flag("json");
    const style = styleOf(context, flags);
    const result = await superviseRun({ ...context, style }, isJson, {
      stop: () => run.stop(),
      progress: () => run.progress(),
      work: () => run.run(),
    });
    context.io.stdout.write(
      isJson ? `${JSON.stringify(watchJson(plan, result))}\n` : watchReportText(result, style),
    );
    if (result.missing > 0) badFlag(`${result.missing} events were never received`);
    if (result.events.count === 0) badFlag("no events were received");
  },
};

function watchPlan(flags: FlagSet): WatchPlan {
  return {
    connections: boundedNumber(flags, "conns", 1, CONNECTIONS_MAX),
    streams: boundedNumber(flags, "streams", 1, STREAMS_MAX),
    watchersPerStream: boundedNumber(flags, "watchers-per-stream", 1, WATCHERS_MAX),
    putTotal: boundedNumber(flags, "put-total", 1, PUTS_MAX),
    putRatePerSecond: boundedNumber(flags, "put-rate", 0, RATE_MAX),
    keyBytes: boundedNumber(flags, "key-size", 1, KEY_BYTES_MAX),
    valueBytes: boundedNumber(flags, "val-size", 8, VALUE_BYTES_MAX),
    hasPreviousValue: flags.flag("prev-kv"),
  };
}
