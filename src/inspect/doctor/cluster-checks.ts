/** The checks, each with advice on how to solve the problem. */

import type { Management } from "../../api/answers/index.ts";
import { AlarmType } from "../../api/index.ts";
import { byteSizeText } from "../../base/byte-size.ts";
import { hexId } from "../../base/hex-id.ts";
import { rebuildAdvice } from "../../base/recovery-advice.ts";
import { shellWord } from "../../base/shell-word.ts";
import { archive } from "./archive-checks.ts";
import type { ClusterFacts, MemberFacts, MemberReport } from "./cluster-facts.ts";
import type { Finding } from "./finding.ts";
import { type ClusterCheck, each, nameOf, namesOf, reporting } from "./member-check.ts";
import { oneCluster } from "./one-cluster.ts";
import { hasDiverged, oneHistory } from "./one-history.ts";
import { hasPeerFinding, peers } from "./peer-checks.ts";
import { access, certificates } from "./security-checks.ts";
import {
  emptyMemberFinding,
  isSelfManaged,
  RECOVER_QUORUM,
  recoveryAdvice,
  selfManagement,
  survivorOf,
} from "./self-managed-checks.ts";
import { settingOf, settings } from "./settings-checks.ts";
import { contentsText, prefixesText, stateRemedy } from "./space-advice.ts";
import { certificateRemedy } from "./unreachable.ts";

const LAG_ENTRIES = 5000;
const SPACE_PART = 0.8;
/** Free space that the write-ahead log needs for a few more segments. The alert CairnDiskAlmostFull uses the same. */
const LOG_RESERVE_BYTES = 256e6;
const SMALL_LOG_BYTES = 16e6;
const SYNC_SECONDS = 0.1;
const CLOCK_MS = 2000;
const FILES_PART = 0.8;
/**
 * Signs of missing compactions: this many revisions for each living key, and at least this many in
 * total.
 */
const HISTORY_PER_KEY = 10;
const HISTORY_REVISIONS = 100_000;
/** Time for which a compaction by --compact-when-full is reported. */
const COMPACTION_REPORT_MS = 3_600_000;
const WAITING_EVENTS = 10_000;
const RAISE_QUOTA = "raise the quota: cairn ctl config set quota-backend-bytes SIZE";
const DELETE_KEYS = "Delete keys and compact (cairn ctl compaction REVISION)";
const CHECK_PEER_URLS =
  "Check that the members can reach each other's peer URLs: cairn ctl member list -w table";

const voters = ({ members }: ClusterFacts) => members.filter(({ isLearner }) => !isLearner);
/** Members with a report. */
const mayFollow = ({ isLearner, endpoint }: MemberFacts, { isOfEtcd }: ClusterFacts) =>
  isOfEtcd && isLearner && endpoint === "";

/** Tells whether the space quota is used up soon. */
export function isSpaceScarce({ inUseBytes, quotaBytes, reclaimableBytes }: MemberReport): boolean {
  return quotaBytes > 0 && inUseBytes - reclaimableBytes >= SPACE_PART * quotaBytes;
}

/** A learner that a self-managed cluster is adding has a finding of its own. */
function isSilent({ report, isLearner }: MemberFacts, facts: ClusterFacts): boolean {
  return report === null && !(isLearner && isSelfManaged(facts));
}

/** Returns whether another check has found why this member is not taking part in the cluster. */
function hasKnownCause(member: MemberFacts, facts: ClusterFacts): boolean {
  return hasPeerFinding(member, facts) || hasDiverged(member, facts);
}

const members: ClusterCheck = {
  name: "members",
  question: "Does every member respond?",
  look: (facts) =>
    facts.members
      .filter((member) => member.problem !== null || isSilent(member, facts))
      .filter((member) => !hasKnownCause(member, facts))
      .map((member) => {
        const id = hexId(member.id);
        if (member.problem === null) {
          const what = `${nameOf(member)} is connected, but did not report its state, so it was not checked.`;
          const remedy = "If this persists, check whether the member is frozen or overloaded.";
          return { severity: "risk", what, remedy };
        }
        if (mayFollow(member, facts)) {
          const what = `Learner ${id} has no name. Either it has never started, or it is a \`cairn follow\` process.`;
          const remedy = `Keep it if a migration to cairn is in progress. Otherwise run: cairn ctl member remove ${id}`;
          return { severity: "risk", what, remedy };
        }
        if (member.endpoint === "" && isSelfManaged(facts)) {
          const what = `${nameOf(member)} was added but has not joined yet.`;
          return { severity: "risk", what, remedy: "Start it if it is not running." };
        }
        if (member.endpoint === "") {
          const what = `Member ${id} was added but has never started.`;
          const remedy =
            "Start it with --initial-cluster-state=existing. etcd and cairn cannot form a cluster, so " +
            `check which of them it runs. To remove it instead, run: cairn ctl member remove ${id}`;
          return { severity: "risk", what, remedy };
        }
        return emptyMemberFinding(member, facts) ?? unreachableFinding(member, facts);
      }),
};

const quorumSize = (facts: ClusterFacts): number => Math.floor(voters(facts).length / 2) + 1;

/** Returns whether a member answers, or the cluster reports that it does. */
function isRunning({ id, problem }: MemberFacts, { downIds }: ClusterFacts): boolean {
  return problem === null || downIds?.includes(id) === false;
}

const runningVoterCount = (facts: ClusterFacts): number =>
  voters(facts).filter((member) => isRunning(member, facts)).length;

/** A failed connection may be the fault of the caller's network, so it never justifies a replacement. */
function unreachableFinding(member: MemberFacts, facts: ClusterFacts): Finding {
  const name = nameOf(member);
  const where = `at ${member.endpoint}: ${member.problem}.`;
  const what = `${name} does not respond ${where}`;
  const ofCertificate = certificateRemedy(member.problem ?? "");
  if (ofCertificate !== null) return { severity: "fault", what, remedy: ofCertificate };
  if (facts.downIds?.includes(member.id)) {
    const byHand =
      survivorOf(facts) === undefined
        ? `run: cairn ctl member replace ${hexId(member.id)} --peer-urls=URL`
        : "start it with --self-managed and an empty data directory, and run: " +
          `cairn ctl member remove ${hexId(member.id)}`;
    const replace = isSelfManaged(facts) ? "start it with an empty data directory." : byHand;
    // A change of the membership needs a quorum.
    const orElse = facts.hasQuorum ? ` If its machine or disk is lost, ${replace}` : "";
    return { severity: "fault", what, remedy: `Restart it, or fix the network.${orElse}` };
  }
  const hasUnseenQuorum = facts.hasQuorum === true && runningVoterCount(facts) < quorumSize(facts);
  if (isRunning(member, facts) || hasUnseenQuorum) {
    const state = isRunning(member, facts) ? "is running, but was" : "was";
    return {
      severity: "risk",
      what: `${name} ${state} not checked, because it cannot be reached from here ${where}`,
      remedy:
        "Run doctor from a machine that can reach the client URLs, or correct --advertise-client-urls.",
    };
  }
  const remedy =
    "The member may be running but unreachable from here. Check on " +
    "its machine, and start the member if it is stopped.";
  return { severity: "fault", what, remedy };
}

function shortfallText(alive: number, all: number): string {
  return `Only ${alive} of ${all} voting members respond, and a quorum requires ${Math.floor(all / 2) + 1}.`;
}

export function lostQuorumFinding(
  alive: number,
  all: number,
  survivor: Management | undefined,
): Finding {
  const what = `As seen from here, the cluster has lost quorum and rejects writes. ${shortfallText(alive, all)}`;
  const remedy =
    "Start the other members, or fix the network. If those members are running " +
    "but unreachable from here, they may still be accepting writes. If you have " +
    "confirmed that they are permanently lost, and only then, " +
    (survivor !== undefined
      ? recoveryAdvice(survivor)
      : `${RECOVER_QUORUM}. If no member has usable data, ${rebuildAdvice()}`);
  return { severity: "fault", what, remedy };
}

export function noLeaderFinding(subject: string): Finding {
  const what = `${subject} has no leader and rejects writes.`;
  return { severity: "fault", what, remedy: CHECK_PEER_URLS };
}

const quorum: ClusterCheck = {
  name: "quorum",
  question: "Can the cluster accept writes, even after one more failure?",
  look: (facts) => {
    if (facts.awaitsRestore === true && facts.hasQuorum === true) {
      const what = "The cluster serves no keys, because it was started with --await-restore.";
      const remedy =
        "Restore an archive: cairn ctl restore --from ARCHIVE. " +
        "Or restore a snapshot: cairn ctl restore --snapshot FILE";
      return [{ severity: "fault", what, remedy }];
    }
    const all = voters(facts).length;
    const alive = runningVoterCount(facts);
    const needed = quorumSize(facts);
    const knowsLeader = reporting(facts).some(({ report }) => report.leader !== 0n);
    if (alive < needed) {
      if (facts.hasQuorum === true) return [];
      // The status may have come from an isolated member, while another one follows a leader.
      if (facts.hasQuorum === null || knowsLeader) {
        const what = `The cluster has not confirmed that it accepts writes. ${shortfallText(alive, all)}`;
        const remedy =
          "Run doctor again in a few seconds, both here and on another member's machine. If the other " +
          "members are permanently lost, follow the manual's procedure for recovering from quorum loss.";
        return [{ severity: "fault", what, remedy }];
      }
      const fixable = voters(facts).filter(
        (each) => !isRunning(each, facts) && hasPeerFinding(each, facts),
      );
      if (alive + fixable.length >= needed) {
        const what = `The cluster has lost quorum and rejects writes. ${shortfallText(alive, all)}`;
        return [{ severity: "fault", what, remedy: `Fix the connections to ${namesOf(fixable)}.` }];
      }
      return [lostQuorumFinding(alive, all, survivorOf(facts))];
    }
    if (facts.hasQuorum === false && !knowsLeader) {
      const leaderless = reporting(facts).filter(({ isLearner }) => !isLearner).length;
      return [noLeaderFinding(leaderless >= needed ? "The cluster" : "The member that responded")];
    }
    if (alive > needed || all < 3) return [];
    const condition = facts.downIds === null ? "if the rest are down, " : "";
    const what =
      `${alive} of ${all} voting members respond: ${condition}one more ` +
      "failure will cause quorum loss and stop all writes.";
    return [
      {
        severity: "risk",
        what,
        remedy: "Bring the missing members back before you stop or restart any other member.",
      },
    ];
  },
};

const size: ClusterCheck = {
  name: "size",
  question: "Is the number of voters odd?",
  look: (facts) => {
    const count = voters(facts).length;
    if (count % 2 === 1) return [];
    const what =
      `The cluster has ${count} voting members, but tolerates ` +
      `no more failures than a cluster of ${count - 1}.`;
    const remedy = isSelfManaged(facts)
      ? "Unless a member is about to join or leave, choose an odd size: cairn ctl cluster resize N"
      : "Add a member to get an odd number: cairn ctl member add NAME --peer-urls=URL --promote";
    return [{ severity: "risk", what, remedy }];
  },
};

export function cutOffFinding(subject: string): Finding {
  const what = `${subject} cannot serve writes or linearizable reads, although it has a leader.`;
  const remedy = `Look for rejected peer certificates in the members' logs. ${CHECK_PEER_URLS}`;
  return { severity: "fault", what, remedy };
}

const leader = each(
  "leader",
  "Can every member reach the leader?",
  (report, name, facts, member) => {
    if (hasKnownCause(member, facts)) return null;
    if (report.leader === 0n) {
      // The finding about the lost quorum already explains this.
      const isQuorumLost =
        facts.hasQuorum === false && runningVoterCount(facts) < quorumSize(facts);
      if (isQuorumLost && reporting(facts).every((other) => other.report.leader === 0n))
        return null;
      return { ...cutOffFinding(name), what: `${name} has no leader, so it cannot serve writes.` };
    }
    // A leader that is down and a lost quorum have findings of their own.
    const isExplained =
      facts.downIds?.includes(report.leader) || runningVoterCount(facts) < quorumSize(facts);
    return report.isCutOff && !isExplained ? cutOffFinding(name) : null;
  },
);

const lag = each("lag", "Is every member up to date?", (own, name, facts, member) => {
  // The members report at different times, which on a busy cluster looks like a lag.
  if (own.isUpToDate || hasKnownCause(member, facts)) return null;
  const newest = Math.max(...reporting(facts).map(({ report }) => report.appliedIndex));
  const behind = newest - own.appliedIndex;
  if (behind < LAG_ENTRIES) return null;
  const what = `${name} is ${behind} log entries behind.`;
  const remedy =
    "Do not stop another member until it has caught up. If it does not, " +
    "its disk may be too slow. To measure the disk, run: cairn bench disk DIR";
  return { severity: "risk", what, remedy };
});

const learners: ClusterCheck = {
  name: "learners",
  question: "Is a learner waiting to be promoted?",
  look: (facts) =>
    facts.members
      .filter(({ isLearner, problem }) => isLearner && problem === null && !isSelfManaged(facts))
      .map((member) =>
        mayFollow(member, facts)
          ? {
              severity: "risk",
              what: `${nameOf(member)} is following an etcd cluster, so it serves reads but rejects writes.`,
              remedy:
                "To make it an independent cluster, run: cairn ctl migrate cutover --data-dir=DIR",
            }
          : {
              severity: "risk",
              what: `${nameOf(member)} is a learner, so it does not vote.`,
              remedy: `To promote it, run: cairn ctl member promote ${hexId(member.id)}`,
            },
      ),
};

/** etcd's quota counts the size of the file, which the bytes in use do not show. */
function hasRoom(facts: ClusterFacts): boolean {
  return !facts.isOfEtcd && !reporting(facts).some(({ report }) => isSpaceScarce(report));
}

function wasCompactedWhenFull(report: MemberReport, facts: ClusterFacts): boolean {
  return facts.nowMs - report.compactedWhenFullSeconds * 1000 < COMPACTION_REPORT_MS;
}

/** Only the member that raised an alarm can compact and disarm it. Older members do not report the setting. */
function compactsWhenFull(report: MemberReport, facts: ClusterFacts): boolean {
  const value = settingOf(report, "compact-when-full");
  if (value !== undefined) return value === "true";
  return report.reclaimableBytes > 0 || wasCompactedWhenFull(report, facts);
}

const alarms: ClusterCheck = {
  name: "alarms",
  question: "Is an alarm active?",
  look: (facts) =>
    facts.alarms.map(({ alarm, memberID }) => {
      const member = facts.members.find(({ id }) => id === memberID);
      const name = member === undefined ? hexId(memberID) : nameOf(member);
      if (alarm === AlarmType.NOSPACE && member?.report && hasRoom(facts)) {
        const what = `The cluster rejects writes, because the NOSPACE alarm of ${name} is still raised.`;
        const remedy = "The database is below its quota again, so run: cairn ctl alarm disarm";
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
              "quota-backend-bytes SIZE), or delete keys and compact (cairn " +
              "ctl compaction REVISION). Then run: cairn ctl alarm disarm";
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

const space = each(
  "space",
  "Is the database well below its space quota?",
  (report, memberName, facts) => {
    const { inUseBytes, quotaBytes } = report;
    if (!isSpaceScarce(report)) return null;
    const percent = Math.floor((100 * inUseBytes) / quotaBytes);
    const what =
      `${memberName} uses ${percent}% of its ${byteSizeText(quotaBytes)} space quota.` +
      `${contentsText(report)}${prefixesText(facts)}`;
    const state = stateRemedy(report);
    if (state !== null) return { severity: "risk", what, remedy: `${state}, or ${RAISE_QUOTA}` };
    const first = facts.space.find(({ name, keys }) => name !== "" && keys > 0);
    const limit =
      first === undefined
        ? ""
        : ` To limit the largest prefix, run: cairn ctl quota set ${shellWord(first.name)} SIZE`;
    const needsNoCompaction = compactsWhenFull(report, facts) || report.space?.historyBytes === 0;
    const cleanup = needsNoCompaction
      ? "Delete unused keys"
      : "Compact the history: cairn ctl compaction REVISION. Then delete unused keys";
    const remedy = `${cleanup}, or ${RAISE_QUOTA}.${limit}`;
    return { severity: "risk", what, remedy };
  },
);

const quotas: ClusterCheck = {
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

const history = each("history", "Is the history being compacted?", (report, name, facts) => {
  const { revision, compactRevision, keys } = report;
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
  const isHalfFull = report.quotaBytes > 0 && report.inUseBytes >= report.quotaBytes / 2;
  const isLong = kept >= HISTORY_REVISIONS || (isHalfFull && compactRevision <= 0);
  if (!isLong || kept <= HISTORY_PER_KEY * keys) return null;
  const what = `${name} has ${kept} uncompacted revisions for only ${keys} keys.`;
  const enable = facts.isOfEtcd
    ? "Start the members with --auto-compaction-mode=periodic --auto-compaction-retention=1h"
    : "Run: cairn ctl config set compact-when-full true";
  const remedy = `${enable}. To compact only once, run: cairn ctl compaction REVISION`;
  return { severity: "risk", what, remedy };
});

const memory = each("memory", "Is there enough memory for more writes?", (report, name, facts) => {
  if (!report.isMemoryFull) return null;
  const what =
    `${name} has reached its memory limit and rejects all writes.` +
    `${contentsText(report)}${prefixesText(facts)}`;
  const remedy = `${stateRemedy(report) ?? DELETE_KEYS}, or restart the member with a higher --memory-limit.`;
  return { severity: "fault", what, remedy };
});

const corruption = each("corruption", "Is every database file intact?", (report, name) => {
  if (report.corruption === null) return null;
  const cause = report.corruption.replace(/^etcdserver: /, "");
  const at = cause.indexOf("; this member");
  const what = `${name} has a ${at < 0 ? cause : cause.slice(0, at)}.`;
  const remedy =
    "Check the member's disk. The member's log lists the affected keys. It repairs itself if a " +
    "peer or its archive has an intact copy, or if only its last commit is lost. If it logs that " +
    `this failed, save the keys that you need and restore a snapshot: ${rebuildAdvice()}`;
  return { severity: "fault", what, remedy };
});

const disk = each("disk", "Is the disk of the write-ahead log fast enough?", (report, name) => {
  const { stalledSeconds, syncSeconds } = report;
  if (stalledSeconds > 1) {
    const what = `The disk of ${name} has not completed an fsync for ${Math.round(stalledSeconds)} s.`;
    const remedy = "Check the kernel log on its machine, and replace the disk if it is failing.";
    return { severity: "fault", what, remedy };
  }
  if (syncSeconds <= SYNC_SECONDS) return null;
  const what = `The p99 fsync latency on ${name} is ${Math.round(syncSeconds * 1000)} ms.`;
  const remedy =
    "Move the write-ahead log to a faster disk (--wal-dir). To measure a disk, run: cairn bench disk DIR";
  return { severity: "risk", what, remedy };
});

const room = each("room", "Does every disk have enough free space?", (report, name, facts) => {
  const { diskFreeBytes, inUseBytes } = report;
  if (report.isDiskFull) {
    const what =
      `${name} rejects writes, because its disk is almost full.` +
      `${contentsText(report)}${prefixesText(facts)}`;
    const remedy = `${stateRemedy(report) ?? DELETE_KEYS}, enlarge the disk, or remove other files from it.`;
    return { severity: "fault", what, remedy };
  }
  // A small disk is enough for a member whose history gives way to it.
  const logBytes =
    report.reclaimableBytes > 0 ? Math.max(SMALL_LOG_BYTES, inUseBytes / 4) : Infinity;
  const neededBytes = Math.min(LOG_RESERVE_BYTES, logBytes) + inUseBytes;
  if (diskFreeBytes === undefined || diskFreeBytes >= neededBytes) return null;
  const what =
    `The disk of ${name} has only ${byteSizeText(diskFreeBytes)} of free space, but should have ` +
    `${byteSizeText(neededBytes)} for the log and a second copy of the database. ` +
    "When the disk is full, a single voter rejects writes, and any other member exits." +
    (inUseBytes > diskFreeBytes ? `${contentsText(report)}${prefixesText(facts)}` : "");
  const remedy =
    "Enlarge the disk, remove other files from it, or delete keys. Do not delete the member's own files.";
  return { severity: "risk", what, remedy };
});

const network: ClusterCheck = {
  name: "network",
  question: "Is the network between the members fast enough?",
  look: (facts) => {
    const tripMsOf = (report: MemberReport): number => Math.round(report.roundTripSeconds * 1000);
    // All members need the same flags, so only the slowest one is reported.
    const [slowest] = reporting(facts)
      .filter(({ report }) => tripMsOf(report) > report.heartbeatMs)
      .sort((a, b) => tripMsOf(b.report) - tripMsOf(a.report));
    if (slowest === undefined) return [];
    const tripMs = tripMsOf(slowest.report);
    const what =
      `The round-trip time from ${nameOf(slowest)} to its peers is ${tripMs} ms, which ` +
      `exceeds the heartbeat interval of ${slowest.report.heartbeatMs} ms.`;
    const remedy = `Start all members with --heartbeat-interval=${tripMs} --election-timeout=${10 * tripMs}`;
    return [{ severity: "risk", what, remedy }];
  },
};

const clocks = each("clocks", "Are the clocks synchronized?", ({ clockAheadMs }, name) => {
  if (Math.abs(clockAheadMs) < CLOCK_MS) return null;
  const seconds = Math.round(Math.abs(clockAheadMs) / 1000);
  const what = `The clock of ${name} is ${seconds} s ${clockAheadMs > 0 ? "ahead of" : "behind"} this machine's.`;
  const remedy =
    "Synchronize the clocks with chrony or systemd-timesyncd: timedatectl set-ntp true";
  return { severity: "risk", what, remedy };
});

const versions: ClusterCheck = {
  name: "versions",
  question: "Do all members run the same version?",
  look: (facts) => {
    const found = new Set(reporting(facts).map(({ report }) => report.version));
    if (found.size < 2) return [];
    const newest = [...found].sort(Intl.Collator("en", { numeric: true }).compare).at(-1)!;
    const old = reporting(facts).filter(({ report }) => report.version !== newest);
    const what = `The members run versions ${[...found].join(" and ")}.`;
    return [
      {
        severity: "risk",
        what,
        remedy: `Upgrade the remaining members to ${newest}: ${namesOf(old)}.`,
      },
    ];
  },
};

const files = each(
  "files",
  "Are there enough file descriptors for more clients?",
  (report, name) => {
    const { openFiles, openFilesMax } = report;
    if (openFiles < FILES_PART * openFilesMax) return null;
    const what = `${name} has ${openFiles} of ${openFilesMax} file descriptors in use.`;
    return {
      severity: "risk",
      what,
      remedy: "Raise LimitNOFILE in its systemd unit, or `ulimit -n`.",
    };
  },
);

const watchers = each("watchers", "Are the watchers keeping up?", ({ pendingEvents }, name) => {
  if (pendingEvents < WAITING_EVENTS) return null;
  const what = `${name} has ${pendingEvents} pending watch events that clients are not reading.`;
  return { severity: "risk", what, remedy: "To find the slow watchers, run: cairn ctl top --once" };
});

/** The first finding is the headline, so the checks for wrong reads and rejected writes come first. */
export const CLUSTER_CHECKS: readonly ClusterCheck[] = [
  oneHistory,
  quorum,
  alarms,
  memory,
  oneCluster,
  peers,
  members,
  selfManagement,
  size,
  leader,
  lag,
  learners,
  corruption,
  room,
  space,
  quotas,
  history,
  disk,
  network,
  archive,
  certificates,
  clocks,
  versions,
  files,
  watchers,
  settings,
  access,
];
