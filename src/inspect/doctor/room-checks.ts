/** Checks the free space of the members' disks, and names what takes the rest. */
import { byteSizeText } from "../../base/byte-size.ts";
import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import { isImpaired, quorumSize, voters } from "./connectivity.ts";
import type { Finding } from "./finding.ts";
import { type ClusterCheck, nameOf, reporting } from "./member-check.ts";
import { type DiskReport, type MemberReport, UNKNOWN } from "./member-report.ts";
import {
  compactAfterwards,
  compactionCommand,
  contentsText,
  prefixesText,
  sizesText,
  stateRemedy,
} from "./space-advice.ts";

export const FREE_INODES_MIN = 100;
export const MAKE_ROOM =
  "Enlarge the disk, or remove other files from it. Do not delete the member's own files.";

const HOLDERS: ReadonlyMap<string, readonly [name: string, remedy: string]> = new Map([
  ["peer", ["a member that is catching up", "Speed up or stop the member that is catching up"]],
  ["transfer", ["a snapshot download", "Stop the client that is downloading a snapshot"]],
  ["archive", ["the archive", "Make the archive accept writes again, which releases the log"]],
  ["max-wals", ["--max-wals=0", "Restart the member without --max-wals=0"]],
]);

export const room: ClusterCheck = {
  name: "room",
  question: "Does every disk have enough free space?",
  look: (facts) =>
    fullFirst(facts).flatMap((member) =>
      [
        ...inodeFindings(nameOf(member), member.report),
        ...spaceFindings(nameOf(member), member.report, facts),
      ].map((each): Finding => (stillServes(member, facts) ? { ...each, severity: "risk" } : each)),
    ),
};

/** Returns the reporting members. Full ones come first, because their findings can have the same severity as others. */
function fullFirst(facts: ClusterFacts): ReturnType<typeof reporting> {
  return reporting(facts).sort((a, b) => +!a.report.isDiskFull - +!b.report.isDiskFull);
}

/** A full member continues on its reserve for as long as a quorum has room. */
function stillServes(member: MemberFacts, facts: ClusterFacts): boolean {
  const withRoom = voters(facts).filter(({ report }) => report !== null && !report.isDiskFull);
  return withRoom.length >= quorumSize(facts) && !isImpaired(member, facts);
}

/** Returns whether a disk is full, or has less free space than the member should have. */
export function lacksRoom({
  isDiskFull,
  diskFreeBytes,
  diskNeededBytes = 0,
}: MemberReport): boolean {
  return isDiskFull === true || (diskFreeBytes ?? Infinity) < diskNeededBytes;
}

function subjectOf(disk: DiskReport | undefined, memberName: string): string {
  return `The ${disk?.name === "log" ? "log disk (--wal-dir)" : "disk"} of ${memberName}`;
}

function inodeFindings(name: string, { disks = [] }: MemberReport): Finding[] {
  return disks
    .filter(({ freeInodes = Infinity }) => freeInodes < FREE_INODES_MIN)
    .map((disk) => ({
      severity: disk.isFull ? "fault" : "risk",
      what: `${subjectOf(disk, name)} has ${disk.freeInodes} free inodes, and each new file needs one.`,
      remedy: MAKE_ROOM,
    }));
}

function spaceFindings(name: string, report: MemberReport, facts: ClusterFacts): Finding[] {
  const { disks, diskFreeBytes, diskNeededBytes = 0 } = report;
  const full = disks?.filter(({ isFull }) => isFull) ?? (report.isDiskFull ? [UNKNOWN] : []);
  if (full.length > 0) {
    const isRejected = reporting(facts).every((each) => each.report.isDiskFull);
    const effect = isRejected ? ", so writes that add data are rejected" : "";
    return full.map((disk) => {
      const { text, remedy } = usageOf(report, disk, facts);
      return {
        severity: "fault",
        what: `${subjectOf(disk, name)} is almost full${effect}.${text}`,
        remedy,
      };
    });
  }
  if (diskFreeBytes === UNKNOWN || diskFreeBytes >= diskNeededBytes) return [];
  const disk = disks?.toSorted((a, b) => (a.freeBytes ?? 0) - (b.freeBytes ?? 0))[0];
  const subject = subjectOf(disk, name);
  const { text, remedy } = usageOf(report, disk, facts);
  const what =
    `${subject} has only ${byteSizeText(diskFreeBytes)} left for the member, but should have ` +
    `${byteSizeText(diskNeededBytes)} for the log and a second copy of the database.${text}`;
  return [{ severity: "risk", what, remedy }];
}

/** Describes what a disk holds, and chooses the remedy for the largest part. */
function usageOf(
  report: MemberReport,
  disk: DiskReport | undefined,
  facts: ClusterFacts,
): { text: string; remedy: string } {
  const { space, inUseBytes, fileBytes = inUseBytes, disks = [], held = [] } = report;
  if (space === UNKNOWN) return { text: "", remedy: MAKE_ROOM };
  const hasPages = disk?.name !== "log";
  const hasLog = !hasPages || disks.length < 2;
  const dataBytes = hasPages ? inUseBytes : 0;
  const pinnedBytes = hasPages ? space.pinnedBytes : 0;
  const freePageBytes = hasPages ? Math.max(0, fileBytes - inUseBytes - pinnedBytes) : 0;
  const logBytes = hasLog ? space.logBytes : 0;
  const usedBytes = (disk?.capacityBytes ?? 0) - (disk?.freeBytes ?? Infinity);
  const otherBytes = usedBytes - dataBytes - pinnedBytes - freePageBytes - logBytes;
  const sizes = sizesText([
    ["of data", dataBytes],
    ["of pinned pages", pinnedBytes],
    ["of free pages", freePageBytes],
    ["of write-ahead log", logBytes],
    ["of other files and reserved space", otherBytes],
  ]);
  const holds = held
    .filter(({ kind, bytes }) => bytes > 0 && (kind === "log" ? hasLog : hasPages))
    .sort((a, b) => b.bytes - a.bytes);
  const holdTexts = holds.map(
    ({ kind, holder, bytes }) =>
      ` It keeps ${byteSizeText(bytes)} of ${kind} for ${HOLDERS.get(holder)?.[0] ?? holder}.`,
  );
  const text = ` It holds ${sizes}.${holdTexts.join("")}`;
  // On a small disk, the file system and the member's reserve alone can exceed the data.
  const largestBytes = Math.max(dataBytes, pinnedBytes + logBytes, otherBytes / 2);
  const [hold] = holds;
  const release = hold && hold.bytes >= largestBytes / 2 && HOLDERS.get(hold.holder)?.[1];
  if (release) return { text, remedy: `${release}, or enlarge the disk.` };
  if (dataBytes < largestBytes) return { text, remedy: MAKE_ROOM };
  const cleanup =
    space.historyBytes > space.liveBytes
      ? `Compact the history (${compactionCommand(facts)})`
      : `Delete keys and ${compactAfterwards(facts)}`;
  return {
    text: `${text}${contentsText(report)}${prefixesText(facts)}`,
    remedy: `${stateRemedy(report) ?? cleanup}, enlarge the disk, or remove other files from it.`,
  };
}
