/** Checks that the members' disks keep data intact, and sync it in time. */
import { rebuildAdvice } from "../../base/recovery-advice.ts";
import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import { electionMsOf, isImpaired } from "./connectivity.ts";
import type { Finding } from "./finding.ts";
import { type ClusterCheck, each, nameOf, reporting } from "./member-check.ts";
import type { MemberReport } from "./member-report.ts";
import { schedulingMs } from "./process-checks.ts";

const SLOW_SYNC_SECONDS = 0.1;
/** A write waits for the running sync and then for its own, so a disk hangs only after more than two of them. */
const HUNG_SYNCS = 3;
/** The syncs of a disk that is known to be slow vary widely, so it gets at least this long. */
const SLOW_DISK_HUNG_SECONDS = 10;
export const CHECK_DISK =
  "Check the kernel log on its machine, and replace the disk if it is " +
  "failing. To measure the disk, run: cairn bench disk DIR";
const FASTER_DISK =
  "Find out what else uses or throttles the disk, or move the write-ahead log to a faster one " +
  "(--wal-dir). To measure a disk, run: cairn bench disk DIR";

export const disk: ClusterCheck = {
  name: "disk",
  question: "Is the disk of the write-ahead log fast enough?",
  look: (facts) => [...hungFindings(facts), ...slowFindings(facts), ...tailFindings(facts)],
};

/** Returns whether a disk is slow enough to explain why its member fails requests or lags. */
export function hasDiskFault({ report }: MemberFacts): boolean {
  if (report === null) return false;
  return (
    isHung(report) ||
    diskSeconds(report.recentSyncSeconds, report) * 1000 >= electionMsOf(report) / 2
  );
}

/** Returns the part of a measured time that only the disk can explain. */
function diskSeconds(seconds: number | undefined, report: MemberReport): number {
  return (seconds ?? 0) - schedulingMs(report) / 1000;
}

function isHung(report: MemberReport): boolean {
  const { stalledSeconds, recentSyncSeconds = 0 } = report;
  const secondsMin = recentSyncSeconds > SLOW_SYNC_SECONDS ? SLOW_DISK_HUNG_SECONDS : 1;
  return diskSeconds(stalledSeconds, report) > Math.max(secondsMin, HUNG_SYNCS * recentSyncSeconds);
}

function isSlow(report: MemberReport): boolean {
  return !isHung(report) && diskSeconds(report.recentSyncSeconds, report) > SLOW_SYNC_SECONDS;
}

function hungFindings(facts: ClusterFacts): Finding[] {
  return reporting(facts)
    .filter(({ report }) => isHung(report))
    .map((member) => ({
      severity: "fault",
      what:
        `The disk of ${nameOf(member)} has not completed an fsync ` +
        `for ${Math.round(member.report.stalledSeconds!)} s.`,
      remedy: CHECK_DISK,
    }));
}

function slowFindings(facts: ClusterFacts): Finding[] {
  const slow = reporting(facts).filter(({ report }) => isSlow(report));
  if (slow.length === 0) return [];
  const times = slow.map(
    (member) => `${Math.round(member.report.recentSyncSeconds! * 1000)} ms on ${nameOf(member)}`,
  );
  const isFault = slow.some((member) => hasDiskFault(member) && isImpaired(member, facts));
  const subject = slow.length === 1 ? "A disk is" : `${slow.length} disks are`;
  const effect = isFault ? "so slow that requests fail" : "slow";
  const shared = slow.length === 1 ? "" : "If these members share their storage, check it first. ";
  const what = `${subject} ${effect}: recent fsyncs took at least ${times.join(", ")}.`;
  return [{ severity: isFault ? "fault" : "risk", what, remedy: `${shared}${FASTER_DISK}` }];
}

function tailFindings(facts: ClusterFacts): Finding[] {
  return reporting(facts).flatMap((member): Finding[] => {
    const { syncSeconds = 0 } = member.report;
    if (
      diskSeconds(syncSeconds, member.report) <= SLOW_SYNC_SECONDS ||
      isHung(member.report) ||
      isSlow(member.report)
    )
      return [];
    const what = `The estimated p99 fsync latency on ${nameOf(member)} is ${Math.round(syncSeconds * 1000)} ms.`;
    return [{ severity: "risk", what, remedy: FASTER_DISK }];
  });
}

export const corruption: ClusterCheck = each(
  "corruption",
  "Is every database file intact?",
  (report, name) => {
    if (!report.corruption)
      return report.fileProblem ? fileFinding(name, report.fileProblem) : null;
    const cause = report.corruption.replace(/^etcdserver: /, "");
    const at = cause.indexOf("; this member");
    const what = `${name} has a ${at < 0 ? cause : cause.slice(0, at)}.`;
    const remedy =
      "Check the member's disk. The member's log lists the affected keys. It repairs itself if a " +
      "peer or its archive has an intact copy, or if only its last commit is lost. While it fetches " +
      "the copy, it closes the connections of clients, and logs its progress. If it logs that the repair " +
      `failed, save the keys that you need and restore a snapshot: ${rebuildAdvice()}`;
    return { severity: "fault", what, remedy };
  },
);

function fileFinding(name: string, problem: string): Finding {
  const state = /^(ENOENT|ENOTDIR)/.test(problem) ? "were deleted or moved" : "cannot be written";
  const what = `${name} is still running, but its files ${state}, so it will fail (${problem}).`;
  const remedy =
    "Before it stops, take a backup: cairn ctl snapshot save FILE. Then restore the location, the permissions " +
    "or the mount of its directory. If the files are gone, replace the member.";
  return { severity: "fault", what, remedy };
}
