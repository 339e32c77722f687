/** Checks the CPU, the clocks, the file descriptors, the watchers and the logs of the members. */
import type { ClusterFacts } from "./cluster-facts.ts";
import { electionMsOf, isImpaired } from "./connectivity.ts";
import type { Finding } from "./finding.ts";
import { type ClusterCheck, each, nameOf, reporting } from "./member-check.ts";
import type { MemberReport } from "./member-report.ts";

const CLOCK_MS = 2000;
const FILES_PART = 0.8;
/** Descriptors that etcd and cairn keep from their clients. */
const RESERVED_DESCRIPTORS = 150;
const WAITING_EVENTS = 10_000;
const LOGGED_ERROR_SECONDS = 600;
/** A failed probe is only a symptom, and is normal while a member starts. */
const FAILED_PROBE = "Health check error";
/** The report shows whether this error has ended. */
const FAILED_RELOAD = "failed to reload TLS certificates";
const NOTED_DELAY_MS = 50;
/** A delay of timers is a risk from this fraction of the election timeout. */
const DELAY_FRACTION_MAX = 0.2;
/** Number of times that a sync or a round trip may have to wait for the member's threads. */
const WAITS_PER_MEASUREMENT = 4;

/** Returns how much of a time that a member has measured may be due to its own lack of CPU. */
export function schedulingMs({ tickDelayMs = 0 }: MemberReport): number {
  return WAITS_PER_MEASUREMENT * tickDelayMs;
}

export function isShortOfCpu({ tickDelayMs = 0 }: MemberReport): boolean {
  return tickDelayMs >= NOTED_DELAY_MS;
}

export function isStarved(report: MemberReport): boolean {
  return (report.tickDelayMs ?? 0) >= DELAY_FRACTION_MAX * electionMsOf(report);
}

export const cpu: ClusterCheck = each(
  "cpu",
  "Does every member get enough CPU time?",
  (report, name, facts, member) => {
    const { tickDelayMs = 0 } = report;
    if (!isShortOfCpu(report)) return null;
    const what =
      `${name} is short of CPU time, or is being paused: ` +
      `its timers fire about ${Math.round(tickDelayMs)} ms late.`;
    const remedy =
      "Check its CPU limit, the load and the swapping of its machine, and whether writes to its disk " +
      "block. To find its busiest clients, run: cairn ctl top --once";
    const severity = isImpaired(member, facts) ? "fault" : "risk";
    return { severity: isStarved(report) ? severity : "note", what, remedy };
  },
);

export const clocks: ClusterCheck = {
  name: "clocks",
  question: "Are the clocks synchronized?",
  look: (facts) =>
    clockDifferences(facts).map((what) => ({
      severity: "risk",
      what,
      remedy: "Synchronize the clocks with chrony or systemd-timesyncd: timedatectl set-ntp true",
    })),
};

/** The collector's clock may be the wrong one, so only a majority can single out a member. */
function clockDifferences(facts: ClusterFacts): string[] {
  const all = reporting(facts)
    .flatMap(({ report: { clockAheadMs: ms }, name }) => (ms === undefined ? [] : [{ name, ms }]))
    .sort((a, b) => a.ms - b.ms);
  if (all.length === 0) return [];
  // An even number has two medians, and the collector's clock decides between them.
  const [low, high] = [all[(all.length - 1) >> 1]!, all[all.length >> 1]!];
  const median = Math.abs(low.ms) < Math.abs(high.ms) ? low : high;
  const offset = (ms: number): string =>
    `${Math.round(Math.abs(ms) / 1000)} s ${ms > 0 ? "ahead of" : "behind"}`;
  const outliers = all.filter(({ ms }) => Math.abs(ms - median.ms) >= CLOCK_MS);
  if (outliers.length > 0) {
    const reference =
      2 * outliers.length < all.length
        ? "the other members'"
        : `that of ${median.name}, and either may be wrong`;
    return outliers.map(
      ({ name, ms }) => `The clock of ${name} is ${offset(ms - median.ms)} ${reference}.`,
    );
  }
  if (Math.abs(median.ms) < CLOCK_MS) return [];
  return all.length === 1
    ? [`The clock of ${median.name} is ${offset(median.ms)} this machine's.`]
    : [`The clock of this machine is ${offset(-median.ms)} the members', which agree.`];
}

export function lacksDescriptors({
  openFiles = 0,
  openFilesMax = Infinity,
}: MemberReport): boolean {
  return openFiles >= openFilesMax - RESERVED_DESCRIPTORS;
}

export const files: ClusterCheck = each(
  "files",
  "Are there enough file descriptors for more clients?",
  (report, name) => {
    const { openFiles = 0, openFilesMax = Infinity } = report;
    if (openFiles < FILES_PART * openFilesMax && !lacksDescriptors(report)) return null;
    const what =
      `${name} has ${openFiles} of ${openFilesMax} file descriptors in use, and rejects ` +
      `clients beyond ${openFilesMax - RESERVED_DESCRIPTORS} connections.`;
    const severity = lacksDescriptors(report) ? "fault" : "risk";
    const remedy =
      "Look for a client that leaks connections (ss -tn on its machine). " +
      "Otherwise, raise LimitNOFILE in its systemd unit, or `ulimit -n`.";
    return { severity, what, remedy };
  },
);

export const watchers: ClusterCheck = each(
  "watchers",
  "Are the watchers keeping up?",
  ({ pendingEvents = 0 }, name) => {
    if (pendingEvents < WAITING_EVENTS) return null;
    const what = `${name} has ${pendingEvents} pending watch events that clients are not reading.`;
    return {
      severity: "risk",
      what,
      remedy: "To find the slow watchers, run: cairn ctl top --once",
    };
  },
);

/** These are notes, because a log does not say when an error has ended. */
export function loggedErrorFindings(facts: ClusterFacts): Finding[] {
  return reporting(facts).flatMap((member) =>
    (member.report.loggedErrors ?? [])
      .filter(
        ({ message, ageSeconds }) => ageSeconds < LOGGED_ERROR_SECONDS && message !== FAILED_PROBE,
      )
      .filter(
        ({ message }) => member.report.hasUnusableTlsFiles || !message.startsWith(FAILED_RELOAD),
      )
      .map(
        ({ message, cause, ageSeconds }): Finding => ({
          severity: "note",
          what: `${nameOf(member)} logged an error ${ageSeconds} s ago: ${message}${cause && ` (${cause})`}.`,
          remedy: "Its log has the details, and shows whether it has recovered.",
          mayBeFault: true,
        }),
      ),
  );
}
