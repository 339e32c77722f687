/** Checks the space quota, the quotas of prefixes, the history and the memory limit. */
import { AlarmType } from "../../api/index.ts";
import { byteSizeText } from "../../base/byte-size.ts";
import { hexId } from "../../base/hex-id.ts";
import { shellWord } from "../../base/shell-word.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { type ClusterCheck, each, nameOf, namesOf, reporting } from "./member-check.ts";
import { type MemberReport, UNKNOWN } from "./member-report.ts";
import { lacksRoom } from "./room-checks.ts";
import { settingOf } from "./settings-checks.ts";
import {
  compactAfterwards,
  compactionCommand,
  contentsText,
  prefixesText,
  stateRemedy,
} from "./space-advice.ts";

const SPACE_PART = 0.8;
/**
 * Signs of missing compactions: this many revisions for each living key, and at least this many in
 * total.
 */
const HISTORY_PER_KEY = 10;
const HISTORY_REVISIONS = 100_000;
/** Time for which a compaction by --compact-when-full is reported. */
const COMPACTION_REPORT_MS = 3_600_000;
const RAISE_QUOTA = "raise the quota: cairn ctl config set quota-backend-bytes SIZE";

/** Returns whether a finding will name the largest prefixes, which take a while to find. */
export function needsPrefixes(report: MemberReport): boolean {
  return isSpaceScarce(report) || lacksRoom(report) || report.isMemoryFull === true;
}

function isSpaceScarce({
  inUseBytes,
  quotaBytes = 0,
  reclaimableBytes = 0,
}: MemberReport): boolean {
  return quotaBytes > 0 && inUseBytes - reclaimableBytes >= SPACE_PART * quotaBytes;
}

function usedPercent({ inUseBytes, quotaBytes = 0 }: MemberReport): number {
  return Math.floor((100 * inUseBytes) / quotaBytes);
}

/** etcd's quota counts the size of the file, which the bytes in use do not show. */
function hasRoom(facts: ClusterFacts): boolean {
  return !facts.isOfEtcd && !reporting(facts).some(({ report }) => isSpaceScarce(report));
}

function wasCompactedWhenFull(report: MemberReport, facts: ClusterFacts): boolean {
  return facts.nowMs - (report.compactedWhenFullSeconds ?? 0) * 1000 < COMPACTION_REPORT_MS;
}

/** Only the member that raised an alarm can compact and disarm it. Only root gets the setting. */
function compactsWhenFull(report: MemberReport, facts: ClusterFacts): boolean {
  const value = settingOf(report, "compact-when-full");
  if (value !== undefined) return value === "true";
  return Boolean(report.reclaimableBytes) || wasCompactedWhenFull(report, facts);
}

export const alarms: ClusterCheck = {
  name: "alarms",
  question: "Is an alarm active?",
  look: (facts) =>
    (facts.alarms ?? []).map(({ alarm, memberID }) => {
      const member = facts.members.find(({ id }) => id === memberID);
      const name = member === undefined ? hexId(memberID) : nameOf(member);
      if (alarm === AlarmType.NOSPACE && member?.report && hasRoom(facts)) {
        const what = `The cluster rejects writes, because the NOSPACE alarm of ${name} is still raised.`;
        const remedy = "The database is below its quota again, so run: cairn ctl alarm disarm";
        return { severity: "fault", what, remedy };
      }
      const { quotaBytes = 0, inUseBytes = 0 } = member?.report ?? {};
      const largest = Math.max(...reporting(facts).map(({ report }) => report.quotaBytes ?? 0));
      if (
        alarm === AlarmType.NOSPACE &&
        !facts.isOfEtcd &&
        quotaBytes > 0 &&
        Math.max(quotaBytes, inUseBytes) < SPACE_PART * largest
      ) {
        const what =
          `The cluster rejects writes, because ${name} has exceeded its space quota, which is ` +
          `only ${byteSizeText(quotaBytes)}, while that of another member is ${byteSizeText(largest)}.`;
        const remedy =
          `Give all members the same quota: cairn ctl config set quota-backend-bytes ${largest}. ` +
          "Then run: cairn ctl alarm disarm";
        return { severity: "fault", what, remedy };
      }
      if (alarm === AlarmType.NOSPACE) {
        const what = `The cluster rejects writes, because ${name} has exceeded its space quota.`;
        const cleanup = member?.report ? stateRemedy(member.report) : null;
        if (cleanup !== null) {
          const remedy =
            `${cleanup}, or ${RAISE_QUOTA}. ` +
            "Without --compact-when-full, also run: cairn ctl alarm disarm";
          return { severity: "fault", what, remedy };
        }
        const remedy =
          member?.report && compactsWhenFull(member.report, facts)
            ? "Either raise the quota (cairn ctl config set quota-backend-bytes SIZE), or delete keys. " +
              "With --compact-when-full, writes then resume by themselves."
            : "Either raise the quota (cairn ctl config set " +
              `quota-backend-bytes SIZE), or delete keys and ${compactAfterwards(facts)}. ` +
              "Then run: cairn ctl alarm disarm";
        return { severity: "fault", what, remedy };
      }
      const what = `The cluster rejects writes, because the data of ${name} differs from that of the other members.`;
      const remedy =
        "Compare the members: cairn ctl endpoint hashkv --cluster. Then stop " +
        "the corrupt member and run: cairn util repair --data-dir=DIR " +
        "--from-peers --replace=database --endpoints=URLS";
      return { severity: "fault", what, remedy };
    }),
};

export const space: ClusterCheck = each(
  "space",
  "Is the database well below its space quota?",
  (report, memberName, facts, { id }) => {
    const { quotaBytes = 0 } = report;
    // All members hold the same keys, so only the fullest one is described.
    const [fullest, ...others] = reporting(facts)
      .filter((member) => isSpaceScarce(member.report))
      .sort(
        (a, b) => usedPercent(b.report) - usedPercent(a.report) || a.name.localeCompare(b.name),
      );
    if (id !== fullest?.id) return null;
    const also = others.length === 0 ? "" : ` Space is also scarce on ${namesOf(others)}.`;
    const what =
      `${memberName} uses ${usedPercent(report)}% of its ${byteSizeText(quotaBytes)} space quota.` +
      `${also}${contentsText(report)}${prefixesText(facts)}`;
    const state = stateRemedy(report);
    if (state !== null) return { severity: "risk", what, remedy: `${state}, or ${RAISE_QUOTA}` };
    const first = facts.space?.prefixes[0];
    const isLargest = first !== undefined && first.bytes >= (facts.space?.unattributedBytes ?? 0);
    // A quota limits only the live keys of a prefix.
    const isHistory =
      report.space !== UNKNOWN && report.space.historyBytes > report.space.liveBytes;
    const limit =
      !isLargest || isHistory || first.name === "" || first.keys === 0
        ? ""
        : ` To limit the largest prefix, run: cairn ctl quota set ${shellWord(first.name)} SIZE`;
    const needsNoCompaction = compactsWhenFull(report, facts) || report.space?.historyBytes === 0;
    const cleanup = needsNoCompaction
      ? "Delete unused keys"
      : `Compact the history: ${compactionCommand(facts)}. Then delete unused keys`;
    const remedy = `${cleanup}, or ${RAISE_QUOTA}.${limit}`;
    return { severity: "risk", what, remedy };
  },
);

export const quotas: ClusterCheck = {
  name: "quotas",
  question: "Are all prefixes well below their quotas?",
  look: (facts) => {
    // All members hold the same keys, so one of them is enough.
    const uses = reporting(facts)[0]?.report.prefixQuotas ?? [];
    return uses.flatMap(({ prefix, limitBytes, usedBytes }) => {
      if (limitBytes === 0 || usedBytes < SPACE_PART * limitBytes) return [];
      const what = `The keys under ${prefix} use ${Math.floor((100 * usedBytes) / limitBytes)}% of their quota.`;
      const remedy =
        "Delete unused keys under this prefix, or raise its quota: " +
        `cairn ctl quota set ${shellWord(prefix)} SIZE`;
      return [{ severity: "risk", what, remedy }];
    });
  },
};

const historyOfEach: ClusterCheck = each(
  "history",
  "Is the history being compacted?",
  (report, name, facts) => {
    const { revision, compactRevision, keys, quotaBytes = 0 } = report;
    if (revision === UNKNOWN || compactRevision === UNKNOWN || keys === UNKNOWN) return null;
    const kept = revision - Math.max(0, compactRevision);
    if (wasCompactedWhenFull(report, facts)) {
      const what =
        `${name} was full within the last hour, so --compact-when-full compacted the oldest history. ` +
        `The latest ${kept} revisions remain.`;
      const remedy =
        "No action is needed unless clients depend on older revisions. To keep more of them, " +
        "raise the limit that the log names: quota-backend-bytes, memory-limit or the size of the disk.";
      return { severity: "note", what, remedy };
    }
    const hasRetention = (settingOf(report, "auto-compaction-retention") ?? "0") !== "0";
    if (hasRetention || compactsWhenFull(report, facts)) return null;
    const isHalfFull = quotaBytes > 0 && report.inUseBytes >= quotaBytes / 2;
    const isLong = kept >= HISTORY_REVISIONS || (isHalfFull && compactRevision <= 0);
    if (!isLong || kept <= HISTORY_PER_KEY * keys) return null;
    const what = `${name} has ${kept} uncompacted revisions for only ${keys} keys.`;
    const enable = facts.isOfEtcd
      ? "Start the members with --auto-compaction-mode=periodic --auto-compaction-retention=1h"
      : "Run: cairn ctl config set compact-when-full true";
    const remedy = `${enable}. To compact only once, run: ${compactionCommand(facts)}`;
    return { severity: "risk", what, remedy };
  },
);

/** All members have the same history, so one warning stands for all. */
export const history: ClusterCheck = {
  ...historyOfEach,
  look: (facts) => {
    const findings = historyOfEach.look(facts);
    const warning = findings.find(({ severity }) => severity === "risk");
    return findings.filter((finding) => finding.severity !== "risk" || finding === warning);
  },
};

/** Number of open files from which most of them are connections, and the memory that one of those takes at least. */
const MANY_CONNECTIONS = 500;
const CONNECTION_BYTES = 16 * 1024;

export const memory: ClusterCheck = each(
  "memory",
  "Is there enough memory for more writes?",
  (report, name, facts) => {
    if (!report.isMemoryFull) return null;
    const { openFiles = 0, inUseBytes = 0 } = report;
    const isCrowded = openFiles >= MANY_CONNECTIONS && openFiles * CONNECTION_BYTES > inUseBytes;
    const cause = isCrowded
      ? ` It has about ${openFiles} open connections, which take more memory than its data.`
      : `${contentsText(report)}${prefixesText(facts)}`;
    const what = `${name} has reached its memory limit and rejects all writes.${cause}`;
    const cleanup = isCrowded
      ? "Close unused connections, or spread the clients over more members"
      : (stateRemedy(report) ?? `Delete keys and ${compactAfterwards(facts)}`);
    const remedy = `${cleanup}, or restart the member with a higher --memory-limit.`;
    return { severity: "fault", what, remedy };
  },
);
