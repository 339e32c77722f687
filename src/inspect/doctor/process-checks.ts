/** Checks the CPU, the clocks, the file descriptors and the watchers of the members. */
import { electionMsOf, isImpaired } from "./connectivity.ts";
import { type ClusterCheck, each, reporting } from "./member-check.ts";
import type { MemberReport } from "./member-report.ts";

const CLOCK_MS = 2000;
const FILES_PART = 0.8;
/** Descriptors that etcd and cairn keep from their clients. */
const RESERVED_DESCRIPTORS = 150;
const WAITING_EVENTS = 10_000;
const NOTED_DELAY_MS = 50;
/** A delay of timers is a risk from this fraction of the election timeout. */
const DELAY_FRACTION_MAX = 0.2;
/** Number of times that a sync or a round trip may have to wait for the member's threads. */
const WAITS_PER_MEASUREMENT = 4;

/** Returns how much of a time that a member has measured may be due to its own lack of CPU. */
export function schedulingMs({ tickDelayMs = 0 }: MemberReport): number {
  return WAITS_PER_MEASUREMENT * tickDelayMs;
}

export function isStarved(report: MemberReport): boolean {
  return (report.tickDelayMs ?? 0) >= DELAY_FRACTION_MAX * electionMsOf(report);
}

export const cpu: ClusterCheck = each(
  "cpu",
  "Does every member get enough CPU time?",
  (report, name, facts, member) => {
    const { tickDelayMs = 0 } = report;
    if (tickDelayMs < NOTED_DELAY_MS) return null;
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

export const clocks: ClusterCheck = each(
  "clocks",
  "Are the clocks synchronized?",
  ({ clockAheadMs }, name, facts) => {
    if (clockAheadMs === undefined) return null;
    const all = reporting(facts)
      .flatMap(({ report }) => report.clockAheadMs ?? [])
      .sort((a, b) => a - b);
    // If the members disagree, their majority is a better reference than the collector's clock.
    const usesMajority = all.length >= 3 && all.at(-1)! - all[0]! >= CLOCK_MS;
    const aheadMs = clockAheadMs - (usesMajority ? all[all.length >> 1]! : 0);
    if (Math.abs(aheadMs) < CLOCK_MS) return null;
    const what =
      `The clock of ${name} is ${Math.round(Math.abs(aheadMs) / 1000)} s ` +
      `${aheadMs > 0 ? "ahead of" : "behind"} ${usesMajority ? "the other members'" : "this machine's"}.`;
    const remedy =
      "Synchronize the clocks with chrony or systemd-timesyncd: timedatectl set-ntp true";
    return { severity: "risk", what, remedy };
  },
);

export function lacksDescriptors({
  openFiles = 0,
  openFilesMax = Infinity,
}: MemberReport): boolean {
  return openFiles >= openFilesMax - RESERVED_DESCRIPTORS;
}

export const files: ClusterCheck = each(
  "files",
  "Are there enough file descriptors for more clients?",
  (report, name, _, member) => {
    const { openFiles = 0, openFilesMax = Infinity } = report;
    if (openFiles < FILES_PART * openFilesMax && !lacksDescriptors(report)) return null;
    const what =
      `${name} has ${openFiles} of ${openFilesMax} file descriptors in use, and rejects ` +
      `clients beyond ${openFilesMax - RESERVED_DESCRIPTORS} connections.`;
    const severity = lacksDescriptors(report) && member.problem !== null ? "fault" : "risk";
    return { severity, what, remedy: "Raise LimitNOFILE in its systemd unit, or `ulimit -n`." };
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
