/**
 * `top`: shows the clients, prefixes, lists and watchers that cause the most load, and the largest
 * prefixes.
 */
import type { TopReport } from "../../api/index.ts";
import { pause } from "../../io/index.ts";
import {
  boolFlag,
  type Command,
  durationFlag,
  ExitCode,
  ExitError,
  type FlagSet,
  int64Flag,
} from "../args/index.ts";
import { hasTerminal } from "../output/full-screen.ts";
import type { ControlContext } from "./context.ts";
import { chosenEndpoints } from "./endpoint-commands.ts";
import { clusterPage } from "./member-page.ts";
import { type Session, withSession } from "./session.ts";
import { plainText } from "./top/plain-text.ts";
import { reportsOf, sumOf } from "./top/reports.ts";
import { type MemberState, memberTable, tablesOf } from "./top/tables.ts";

export const topCommand: Command<ControlContext> = {
  name: "top",
  usage: "[options]",
  short: "Shows the clients, prefixes and watchers that cause the most load",
  long:
    "On a terminal, top runs full screen: Tab shows the next table, p pauses and q quits. The last line\n" +
    "shows which key to press to sort by each column. If the output is piped, top prints all tables at\n" +
    "every interval.\n\n" +
    "The numbers are per-second averages over the last 30 to 60 seconds. Under high load they are\n" +
    "estimated from a sample of the requests. `time` is the total request duration per second: 2 s means\n" +
    "that two requests were in progress on average.\n\n" +
    "A call without keys is listed among the prefixes by its method, such as (LeaseGrant). The bytes of a\n" +
    "watch stream count for the prefix of its latest watcher.\n\n" +
    "When authentication is enabled, only root can use this command. Each member reports the requests\n" +
    "that it has served; --cluster shows the total for all members.",
  flags: [
    boolFlag("cluster", "use the endpoints of all members in the cluster"),
    boolFlag("once", "print once and exit"),
    durationFlag("interval", "interval between updates", "2s"),
    { ...int64Flag("rows", "maximum number of rows to print for each table"), default: "8" },
  ],
  async run(context, flags) {
    const work = async (session: Session): Promise<void> => {
      const endpoints = await chosenEndpoints(session, flags, { isOnePerMember: true });
      const look = lookAt(session, endpoints);
      if (flags.text("write-out") === "json") {
        await printOnce(context, look, (report) => `${JSON.stringify(report)}\n`);
        return;
      }
      const toText = (report: TopReport) => plainText(tablesOf(report), flags.number("rows"));
      if (flags.flag("once")) await printOnce(context, look, toText);
      else if (hasTerminal()) await fillWindow(session, endpoints, look, flags);
      else await printAgain(context, look, toText, flags.number("interval"));
    };
    const isEndless = !flags.flag("once") && flags.text("write-out") !== "json";
    await withSession(context, flags, work, { isEndless });
  },
};

type Look = () => Promise<{ readonly report: TopReport; readonly problems: readonly string[] }>;

/** Fails only if no member has ever told anything. */
function lookAt(session: Session, endpoints: readonly string[]): Look {
  let report: TopReport | null = null;
  return async () => {
    const { reports, problems } = await reportsOf(session, endpoints);
    if (reports.length > 0) report = sumOf(reports);
    if (report === null) throw new ExitError(ExitCode.error, problems.join("\n"));
    return { report, problems };
  };
}

async function printOnce(
  { io }: ControlContext,
  look: Look,
  toText: (report: TopReport) => string,
): Promise<void> {
  const { report, problems } = await look();
  io.stdout.write(toText(report));
  if (problems.length === 0) return;
  io.stderr.write(`${problems.join("\n")}\n`);
  throw new ExitError(ExitCode.error, null);
}

async function printAgain(
  { io, clock, onInterrupt }: ControlContext,
  look: Look,
  toText: (report: TopReport) => string,
  intervalMs: number,
): Promise<void> {
  const stopped = Promise.withResolvers<void>();
  let isStopped = false;
  const forget = onInterrupt(() => {
    isStopped = true;
    stopped.resolve();
  });
  while (!isStopped) {
    const { report, problems } = await look();
    io.stdout.write(`${toText(report)}\n`);
    for (const problem of problems) io.stderr.write(`${problem}\n`);
    const next = pause(clock, intervalMs);
    await Promise.race([stopped.promise, next]);
  }
  forget();
}

const NO_OVERVIEW = "The state of the cluster is unknown, because no endpoint reported it.";

interface Overview {
  readonly summary: string;
  readonly isWell: boolean;
  readonly members: readonly MemberState[];
}

async function fillWindow(
  session: Session,
  endpoints: readonly string[],
  look: Look,
  flags: FlagSet,
): Promise<void> {
  const { runScreen } = await import("./top/run-screen.ts");
  const lookAtAll = async () => {
    const cluster = clusterPage(session, endpoints, "/cluster");
    const { report, problems } = await look();
    const { status, text } = await cluster;
    const unknown = { summary: NO_OVERVIEW, isWell: false, members: [] };
    const overview: Overview = status === 200 ? JSON.parse(text) : unknown;
    const { summary, isWell, members } = overview;
    return { tables: [memberTable(members), ...tablesOf(report)], problems, summary, isWell };
  };
  await runScreen(session.context, lookAtAll, flags.number("interval"));
}
