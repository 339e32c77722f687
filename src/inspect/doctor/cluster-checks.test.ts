// Puts one problem at a time into the facts of a healthy cluster. The doctor must find this problem
// only, and name the remedy. test/e2e/member/doctor.test.ts creates real problems.

import { expect, test } from "bun:test";
import { AlarmType } from "../../api/index.ts";
import { archiveLagSeconds } from "./archive-checks.ts";
import { CLUSTER_CHECKS, diagnose } from "./cluster-checks.ts";
import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import { findingsOf } from "./finding.ts";
import { inconclusiveChecks } from "./inconclusive.ts";
import type { ArchiveReport, MemberReport } from "./member-report.ts";
import { clusterSummary } from "./summary.ts";

const NOW_MS = Date.UTC(2026, 11, 1);
const DAY_SECONDS = 24 * 3600;

const NO_SPACE = {
  liveBytes: 0,
  historyBytes: 0,
  leaseBytes: 0,
  otherBytes: 0,
  pinnedBytes: 0,
  logBytes: 0,
};

const REPORT: MemberReport = {
  version: "3.7.1",
  leader: 2n,
  appliedIndex: 9000,
  inUseBytes: 100,
  quotaBytes: 1000,
  prefixQuotas: [],
  revision: 2e6,
  compactRevision: 2e6 - 100,
  keys: 50,
  reclaimableBytes: 0,
  compactedWhenFullSeconds: 0,
  isMemoryFull: false,
  corruption: null,
  divergedIds: [],
  stalledSeconds: 0,
  syncSeconds: 0.004,
  roundTripSeconds: 0.001,
  heartbeatMs: 100,
  openFiles: 20,
  openFilesMax: 1000,
  pendingEvents: 0,
  expiries: [{ side: "client", of: "certificate", time: NOW_MS / 1000 + 90 * DAY_SECONDS }],
  archive: { lagSeconds: 1, proofAgeSeconds: DAY_SECONDS, hasProofFailed: false, isApart: false },
  isSynced: true,
  clockAheadMs: 0,
};

function member(id: number, changes: Partial<MemberFacts> = {}): MemberFacts {
  return {
    id: BigInt(id),
    name: `m${id}`,
    isLearner: false,
    endpoint: "http://127.0.0.1:2379",
    clientUrls: [`http://127.0.0.${id}:2379`],
    problem: null,
    report: REPORT,
    ...changes,
  };
}

function cluster(changes: Partial<ClusterFacts> = {}): ClusterFacts {
  const members = [member(1), member(2), member(3)];
  return {
    nowMs: NOW_MS,
    members,
    isOfEtcd: false,
    alarms: [],
    hasQuorum: true,
    downIds: (changes.members ?? []).filter(({ problem }) => problem !== null).map(({ id }) => id),
    isAuthEnabled: false,
    isAskedAnonymously: false,
    space: undefined,
    ...changes,
  };
}

const third = (changes: Partial<MemberFacts>): Partial<ClusterFacts> => ({
  members: [member(1), member(2), member(3, changes)],
});
const report = (changes: Partial<MemberReport>) => third({ report: { ...REPORT, ...changes } });
const archive = (changes: Partial<ArchiveReport>) =>
  report({ archive: { ...REPORT.archive!, ...changes } });
const archiveDigests = (...digests: (string | undefined)[]): Partial<ClusterFacts> => ({
  members: digests.map((archiveDigest, i) =>
    member(i + 1, { report: { ...REPORT, archiveDigest } }),
  ),
});
const managed = (changes: object, ...more: MemberFacts[]): Partial<ClusterFacts> => {
  const management = { size: 3, founders: 3, activity: "", ...changes };
  return {
    members: [...[1, 2, 3].map((id) => member(id, { report: { ...REPORT, management } })), ...more],
  };
};
const FOLLOWER = { isLearner: true, endpoint: "" };
const leaderless = { report: { ...REPORT, leader: 0n } };
const down = { report: null, problem: "connection refused" };
const managing = (id: number, changes: object, leader = 2n): MemberFacts => {
  const management = { size: 3, founders: 3, activity: "", ...changes };
  return member(id, { report: { ...REPORT, leader, management } });
};
const conflict = (kind: string) => ({
  archiveConflict: { kind, description: "it is outdated", remedy: "Use the archive" },
});

const failing = (id: number, ids: string[], error: string, leader = 2n): MemberFacts => {
  const peerProblems = ids.map((memberId) => ({ memberId, error }));
  return member(id, { report: { ...REPORT, leader, peerProblems } });
};
const linked = (id, link, rest = {}) =>
  member(id, {
    report: {
      ...REPORT,
      uptimeSeconds: 900,
      links: [{ memberId: 3n, isConnected: true, ...link }],
      ...rest,
    },
  });
const LOSS = { segments: { sent: 200, retransmitted: 60 } };
const WRONG_SECRET = "it has a different join secret";

/** The problem, and for each expected finding its check, description and remedy. */
const TROUBLES: [string, Partial<ClusterFacts>, [check: string, what: RegExp, remedy: RegExp][]][] =
  [
    ["nothing", {}, []],
    [
      "a member was restarted twice",
      { members: [linked(1, { failures: 2 }), member(2), member(3)] },
      [],
    ],
    [
      "a member keeps crashing",
      {
        members: [
          linked(1, { failures: 6, failure: "closed" }),
          member(2),
          linked(3, {}, { uptimeSeconds: 4 }),
        ],
      },
      [["peers", /^m3 seems to keep restarting/, /end of its log/]],
    ],
    [
      "large packets are dropped",
      {
        members: [
          member(1),
          linked(2, { failures: 2, failure: "the member does not respond", roundTripMs: 2900 }),
          linked(3, {}, { isCutOff: true }),
        ],
      },
      [["peers", /from m2 to m3 2 times/, /MTU/]],
    ],
    [
      "a report is so large that it breaks the connection",
      {
        members: [
          member(1),
          linked(2, { failures: 2, failure: "the member does not respond" }),
          member(3, { report: null, problem: "m2 has no connection to it" }),
        ],
        downIds: [],
      },
      [["peers", /from m2 to m3 2 times/, /MTU/]],
    ],
    [
      "the member that collects the facts has the wrong clock",
      { members: [0, 6e5, 6e5].map((clockAheadMs, at) => linked(at + 1, {}, { clockAheadMs })) },
      [["clocks", /m1 is 600 s behind the other/, /set-ntp/]],
    ],
    [
      "the network of one member loses packets",
      {
        members: [
          ...[1, 2].map((id) =>
            linked(id, { segments: { sent: 200, retransmitted: 40 }, roundTripMs: 400 }),
          ),
          member(3),
        ],
      },
      [["network", /network of m3 loses packets.* 40 of 200 from m1 to m3/, /ip -s link/]],
    ],
    [
      "packet loss breaks connections to a member whose report came early",
      {
        members: [
          linked(1, { ...LOSS, failures: 2, failure: "the member does not respond" }),
          member(2),
          linked(3, {}, { uptimeSeconds: 26, isCutOff: true }),
        ],
      },
      [
        ["network", /loses packets/, /ip -s link/],
        ["peers", /^Within the last minute/, /MTU/],
      ],
    ],
    [
      "packet loss leaves a member without a leader",
      { members: [linked(1, LOSS, { leader: 0n }), linked(2, LOSS), member(3)] },
      [
        ["network", /network of m3 loses packets/, /ip -s link/],
        ["leader", /m1 has no leader/, /./],
      ],
    ],
    [
      "packet loss delays the round trips of one link",
      {
        members: [
          linked(1, { ...LOSS, queuedRoundTripMs: 5000, fastestRoundTripMs: 1 }),
          linked(2, LOSS),
          member(3),
        ],
      },
      [
        ["network", /network of m3 loses packets/, /ip -s link/],
        ["network", /from m1 to m3 is saturated or loses packets/, /./],
      ],
    ],
    ["the version of a member could not be read", report({ version: undefined }), []],
    [
      "a busy link and an idle one retransmit a few segments",
      {
        members: [
          linked(1, { segments: { sent: 9000, retransmitted: 90 } }),
          linked(2, { segments: { sent: 40, retransmitted: 9 } }),
          member(3),
        ],
      },
      [],
    ],
    [
      "a member has logged errors",
      report({
        loggedErrors: [
          { message: "long ago", cause: "", ageSeconds: 600 },
          { message: "Health check error", cause: "", ageSeconds: 1 },
          { message: "failed to write", cause: "EIO", ageSeconds: 5 },
        ],
      }),
      [["members", /^m3 logged an error 5 s ago: failed to write \(EIO\)/, /log/]],
    ],
    [
      "a wrong MTU blocks the TLS handshakes with a member",
      {
        members: [
          member(1, {
            report: {
              ...REPORT,
              peerProblems: [{ memberId: "3", error: "any text", cause: "handshake-timeout" }],
            },
          }),
          member(2),
          member(3),
        ],
      },
      [["peers", /m1 cannot connect to m3: any text/, /^Connections open, .* MTU/]],
    ],
    [
      "a member is too slow for its peers and its clients",
      {
        members: [
          failing(1, ["3"], "dial http://m3:2380: i/o timeout"),
          member(2),
          member(3, { report: null, problem: "context deadline exceeded", isSlow: true }),
        ],
        downIds: [],
      },
      [
        [
          "members",
          /^m3 is running .* not respond in time.*peers cannot connect to it: dial/,
          /firewall.*CPU/,
        ],
      ],
    ],
    [
      "a member that repairs itself rejects its peers",
      {
        members: [
          failing(1, ["3"], "http://m3:2380: connection closed without a response"),
          member(2),
          member(3, { ...down, waiting: { cause: "repair", detail: "" } }),
        ],
        downIds: [],
      },
      [
        ["corruption", /^m3 serves no requests, because it is replacing/, /Do not stop another/],
        ["quorum", /one more failure/, /Bring the missing/],
      ],
    ],
    [
      "a member waits for disk space",
      third({ ...down, waiting: { cause: "disk-full", detail: "ENOSPC" } }),
      [
        ["room", /^m3 serves no requests, because its disk is full: ENOSPC/, /resumes by itself/],
        ["quorum", /one more failure/, /Bring the missing/],
      ],
    ],
    [
      "a member rejects the names of its peers",
      {
        members: [
          failing(1, ["3"], "https://m3:2380: connection closed without a response"),
          member(2),
          member(3),
        ],
      },
      [["peers", /m1 cannot connect to m3/, /--peer-cert-allowed-cn/]],
    ],
    [
      "a member listens for clients only on localhost",
      {
        ...third({
          problem: "connection refused",
          report: { ...REPORT, listenClientUrls: ["http://localhost:2379"] },
        }),
        downIds: [],
      },
      [["members", /It listens on http:..localhost/, /--listen-client-urls/]],
    ],
    [
      "a member runs on a copy of another member's data",
      {
        members: [
          linked(1, { failures: 99, failure: "closed" }),
          member(2),
          failing(3, ["2"], "412 member ID mismatch"),
        ],
      },
      [["peers", /m3 cannot connect to m2/, /not a copy/]],
    ],
    [
      "two clocks differ, and no third one decides",
      {
        members: [0, 6e5, undefined].map((clockAheadMs, at) =>
          linked(at + 1, {}, { clockAheadMs }),
        ),
      },
      [["clocks", /m2 is 600 s ahead of that of m1, and either may be wrong/, /set-ntp/]],
    ],
    [
      "the doctor's own clock is wrong",
      { members: [1, 2, 3].map((id) => linked(id, {}, { clockAheadMs: 6e5 })) },
      [["clocks", /this machine is 600 s behind the members'/, /set-ntp/]],
    ],
    [
      "a member that serves reads gets no reports",
      { members: [member(1), member(2, { report: null }), member(3, { report: null })] },
      [["quorum", /reports of m2, m3 did not reach m1 in time/, /MTU of m1/]],
    ],
    [
      "one member is connected, but sends no report",
      third({ report: null }),
      [["members", /m3 is connected, but did not report/, /frozen/]],
    ],
    [
      "a member has no descriptor for the doctor's connection",
      third({
        problem: "connection reset by peer",
        report: { ...REPORT, openFiles: 127, openFilesMax: 256 },
      }),
      [["files", /beyond 106 connections/, /LimitNOFILE/]],
    ],
    ["a self-managed cluster has settled", managed({}), []],
    [
      "a self-managed cluster is promoting a learner",
      managed({ activity: "promoting m4" }, member(4, { isLearner: true, report: null })),
      [["management", /The cluster is promoting m4/, /^To follow the progress/]],
    ],
    [
      "a self-managed cluster waits",
      managed({ activity: "waiting for more members to start (3 of 5 have joined)" }),
      [["management", /waiting for more members/, /cluster resize/]],
    ],
    [
      "a member has lost its disk during the switch to self-management",
      {
        members: [
          managing(1, { size: null, emptyMembers: ["3"], activity: "waiting for m3" }),
          member(2),
          member(3, down),
        ],
      },
      [
        ["members", /m3 is running, but has lost its data/, /member remove 3$/],
        ["quorum", /2 of 3 /, /Bring the missing/],
      ],
    ],
    [
      "a member without data cannot reach the leader",
      {
        members: [
          managing(1, {}),
          managing(2, {
            emptyMembers: ["3"],
            applicants: [{ name: "m3", activity: "waiting for m1 (refused)" }],
          }),
          member(3, down),
        ],
      },
      [
        ["members", /lost its data. It is waiting for m1 \(refused\)/, /reach the leader/],
        ["quorum", /2 of 3 /, /Bring the missing/],
      ],
    ],
    [
      "the only member with data is behind the archive",
      {
        members: [
          managing(1, { emptyMembers: ["2"], ...conflict("ahead") }, 0n),
          member(2, down),
          member(3, down),
        ],
        hasQuorum: false,
      },
      [
        ["members", /m2 is running, but has lost its data/, /^Leave it running/],
        ["members", /m3 does not respond/, /^Read the end of its log and restart it/],
        ["quorum", /lost quorum/, /recover-quorum/],
      ],
    ],
    [
      "a promotion has replaced the timeline of a member",
      { members: [managing(1, conflict("replaced"), 0n), member(2), member(3)] },
      [
        ["leader", /m1 has no leader/, /peer URLs/],
        ["management", /m1 must not lead the cluster, because it is outdated/, /Use the archive/],
      ],
    ],
    [
      "a self-managed cluster has outgrown its founders",
      managed({ founders: 1 }),
      [["management", /lists only 1 of 3 voting members/, /List all members/]],
    ],
    [
      "a self-managed cluster has removed all of its founders",
      managed({ founders: 0 }),
      [["management", /lists none of the voting members/, /List all members/]],
    ],
    [
      "a member of a self-managed cluster lacks the flag",
      managed({}, member(4, { isLearner: true, report: { ...REPORT, management: null } })),
      [["management", /one of these members is the leader: m4/, /--self-managed/]],
    ],
    [
      "a member receives messages but cannot send any",
      report({ isCutOff: true }),
      [["leader", /m3 cannot serve writes/, /failed to reach peer/]],
    ],
    [
      "a revocation list is overdue",
      report({ expiries: [{ side: "peer", of: "revocation_list", time: 1 }] }),
      [["certificates", /revocation list/, /^(?!.*cert renew).*new list for --peer-crl-file/]],
    ],
    [
      "a member is down",
      third(down),
      [
        ["members", /m3 does not respond.*refused/, /member replace 3 /],
        ["quorum", /2 of 3 .*one more failure/, /Bring the missing/],
      ],
    ],
    [
      "a member's certificate has expired",
      third({ report: null, problem: "x509: certificate has expired or is not yet valid" }),
      [
        ["members", /m3 does not respond/, /cairn cert renew/],
        ["quorum", /2 of 3 /, /Bring the missing/],
      ],
    ],
    [
      "a member's overview cannot tell a cut link from a crash",
      {
        members: [
          member(1, leaderless),
          ...[2, 3].map((id) => member(id, { ...down, isSeenFromPeer: true })),
        ],
        hasQuorum: false,
      },
      [
        ["members", /m2 does not respond at its peer URL/, /^If it is running, fix the network/],
        ["members", /m3 does not respond at its peer URL/, /^If it is running, fix the network/],
        ["quorum", /lost quorum/, /recover-quorum/],
      ],
    ],
    [
      "the majority is lost",
      { members: [member(1, leaderless), member(2, down), member(3, down)], hasQuorum: false },
      [
        ["members", /m2/, /^Read the end of its log and restart it, or fix the network.$/],
        ["members", /m3/, /^Read the end of its log and restart it, or fix the network.$/],
        [
          "quorum",
          /lost quorum.*Only 1 of 3/,
          /If you have confirmed.*only then.*recover-quorum.*--await-restore/,
        ],
      ],
    ],
    [
      "a running member cannot be reached from here",
      { ...third(down), downIds: [] },
      [["members", /m3 is running, but was not checked/, /advertise-client-urls/]],
    ],
    [
      "the only member that can be asked has no leader",
      { members: [member(1, down)], downIds: [], hasQuorum: false },
      [
        ["members", /m1 is running/, /advertise-client-urls/],
        ["quorum", /no leader/, /peer URLs/],
      ],
    ],
    [
      "TLS needs no client certificate",
      { ...third({ endpoint: "https://10.0.0.3:2379" }), isAskedAnonymously: true },
      [["access", /Anyone who can reach https:/, /client-cert-auth/]],
    ],
    [
      "it is not known whether authentication is on",
      { ...third({ endpoint: "http://10.0.0.3:2379" }), isAuthEnabled: undefined },
      [],
    ],
    [
      "a member was added and never started",
      {
        members: [
          member(1),
          member(2),
          member(3),
          member(10, { ...down, name: "", endpoint: "", isLearner: true }),
        ],
      },
      [["members", /a was added/, /member remove a$/]],
    ],
    [
      "a learner does not vote",
      { members: [member(1), member(2), member(3), member(4, { isLearner: true })] },
      [["learners", /m4/, /member promote 4/]],
    ],
    [
      "a cairn follow is seen by etcd",
      { isOfEtcd: true, members: [member(1), member(4, { ...down, ...FOLLOWER })] },
      [["members", /never started, or it is a `cairn follow`/, /^Keep it.*member remove 4$/]],
    ],
    [
      "a cairn follow sees itself",
      { isOfEtcd: true, members: [member(1), member(4, FOLLOWER)] },
      [["learners", /^m4 is following/, /migrate cutover/]],
    ],
    [
      "two voters",
      { members: [member(1), member(2)] },
      [["size", /has 2 voting members/, /member add/]],
    ],
    ["no leader", report({ leader: 0n }), [["leader", /m3 has no leader/, /peer URLs/]]],
    ["lag", report({ appliedIndex: 100 }), [["lag", /8900 log entries behind/, /bench disk/]]],
    [
      "no space",
      { alarms: [{ memberID: 2n, alarm: AlarmType.NOSPACE }] },
      [["alarms", /rejects writes.*m2/, /below its quota again.*alarm disarm/]],
    ],
    [
      "different data",
      { alarms: [{ memberID: 2n, alarm: AlarmType.CORRUPT }] },
      [["alarms", /^The cluster rejects writes, because the data of m2 differs/, /util repair/]],
    ],
    [
      "space runs out",
      {
        ...report({ inUseBytes: 900 }),
        space: { prefixes: [{ name: "/registry/events/", bytes: 700, keys: 1 }] },
      },
      [
        [
          "space",
          /90%.*\/registry\/events\/ 700 B/,
          /ctl compaction 2000000\..*quota set \/registry\/events\/ SIZE/,
        ],
      ],
    ],
    [
      "a prefix fills its quota",
      {
        members: [
          member(1, {
            report: {
              ...REPORT,
              prefixQuotas: [
                { prefix: "/a/", limitBytes: 1000, usedBytes: 850 },
                { prefix: "/b", limitBytes: 1000, usedBytes: 5 },
                { prefix: "/c", limitBytes: 0, usedBytes: 9e9 },
              ],
            },
          }),
          member(2),
          member(3),
        ],
      },
      [["quotas", /under \/a\/ use 85%/, /quota set \/a\//]],
    ],
    [
      "the name of a prefix is a command",
      {
        ...report({ inUseBytes: 900 }),
        space: { prefixes: [{ name: "/x;reboot;'/", bytes: 700, keys: 1 }] },
      },
      [["space", /Largest prefixes/, /quota set '\/x;reboot;'\\''\/' SIZE$/]],
    ],
    [
      "what was deleted still takes space",
      {
        ...report({ inUseBytes: 900 }),
        space: {
          prefixes: [
            { name: "/fill/", bytes: 700, keys: 0 },
            { name: "/a/", bytes: 20, keys: 1 },
          ],
        },
      },
      [
        [
          "space",
          /from a sample: \/fill\/ 700 B of deleted keys, \/a\/ 20 B\./,
          /^Compact(?!.*quota set)/,
        ],
      ],
    ],
    [
      "nobody compacts",
      report({ compactRevision: -1 }),
      [["history", /2000000 uncompacted revisions for only 50 keys/, /compact-when-full true/]],
    ],
    [
      "a short history that nobody compacts fills half of the quota",
      report({ revision: 900, compactRevision: -1, inUseBytes: 550, quotaBytes: 1000 }),
      [["history", /900 uncompacted revisions/, /compact-when-full true/]],
    ],
    [
      "history that gives way to writes nearly fills the quota",
      report({ compactRevision: -1, inUseBytes: 950, reclaimableBytes: 900, quotaBytes: 1000 }),
      [],
    ],
    [
      "history has just given way to writes",
      report({ compactedWhenFullSeconds: NOW_MS / 1000 - 60 }),
      [["history", /--compact-when-full compacted.*100 revisions remain/, /quota-backend-bytes/]],
    ],
    [
      "live data fills a store that compacts by itself",
      {
        ...report({ compactedWhenFullSeconds: NOW_MS / 1000, inUseBytes: 990, quotaBytes: 1000 }),
        alarms: [{ memberID: 3n, alarm: AlarmType.NOSPACE }],
      },
      [
        ["alarms", /rejects writes/, /resume by themselves/],
        ["space", /99%/, /^Delete unused keys/],
        ["history", /was full/, /No action/],
      ],
    ],
    [
      "leases fill a store without keys",
      {
        ...report({ inUseBytes: 990, space: { ...NO_SPACE, leaseBytes: 900, otherBytes: 90 } }),
        alarms: [{ memberID: 3n, alarm: AlarmType.NOSPACE }],
      },
      [
        ["alarms", /exceeded its space quota/, /^Leases take most.*lease revoke/],
        ["space", /an estimated 900 B of leases, 90 B unattributed/, /^Leases take most/],
      ],
    ],
    [
      "other state nearly fills the store",
      report({ inUseBytes: 900, space: { ...NO_SPACE, liveBytes: 100, otherBytes: 800 } }),
      [["space", /800 B unattributed/, /^Users, roles, idempotency records/]],
    ],
    [
      "a single voter's disk is full",
      {
        ...report({ isDiskFull: true, space: { ...NO_SPACE, liveBytes: 100 } }),
        space: { prefixes: [{ name: "blobs/", bytes: 100, keys: 1 }] },
      },
      [["room", /disk of m3 is almost full.*100 B of live keys.*blobs/, /^Delete keys/]],
    ],
    [
      "the memory limit is reached",
      report({ isMemoryFull: true }),
      [["memory", /m3 has reached its memory limit/, /compaction.*--memory-limit/]],
    ],
    [
      "a corrupt page",
      report({
        corruption: "etcdserver: corrupt database file: db: page 7: why; this member waits",
      }),
      [["corruption", /^m3 has a corrupt database file: db: page 7: why\.$/, /ctl restore/]],
    ],
    [
      "a corrupt member turns its clients away while it fetches a copy",
      {
        ...third({ problem: "EOF", report: { ...REPORT, corruption: "corrupt database file" } }),
        downIds: [],
      },
      [["corruption", /^m3 has a corrupt database file/, /closes the connections of clients/]],
    ],
    [
      "members have diverged",
      {
        members: [[3n], [3n], [1n, 2n]].map((divergedIds, i) =>
          member(i + 1, { report: { ...REPORT, divergedIds } }),
        ),
      },
      [["divergence", /one history on m1, m2 and another on m3\. /, /^Choose the side to keep/]],
    ],
    [
      "a member that has diverged has exited",
      {
        members: [
          ...[1, 2].map((id) => member(id, { report: { ...REPORT, divergedIds: [3n] } })),
          member(3, { problem: "refused", report: null }),
        ],
      },
      [
        ["divergence", /m3 is down, unreachable, or not/, /^First read the log of m3\. /],
        ["quorum", /2 of 3 /, /Bring the missing/],
      ],
    ],
    [
      "there are three histories",
      {
        members: [1, 2, 3].map((id) => {
          const divergedIds = [1n, 2n, 3n].filter((other) => other !== BigInt(id));
          return member(id, {
            report: { ...REPORT, leader: 0n, divergedIds, keys: id, revision: 10 * id },
          });
        }),
      },
      [
        [
          "divergence",
          /m1 has 1 key at revision 10\..*m2 has 2 keys at revision 20\..*m3 has 3 keys/,
          /save the keys/,
        ],
      ],
    ],
    [
      "a member has another join secret",
      {
        members: [
          failing(1, ["3"], WRONG_SECRET),
          failing(2, ["3"], WRONG_SECRET),
          failing(3, ["1", "2"], WRONG_SECRET, 0n),
        ],
      },
      [["peers", /^m1, m2 cannot connect to m3: .*join secret/, /same secret/]],
    ],
    [
      "a join secret has cost the quorum",
      {
        hasQuorum: false,
        members: [failing(1, ["3"], WRONG_SECRET, 0n), member(2, down), member(3, down)],
      },
      [
        ["quorum", /lost quorum/, /^Fix the connections to m3\.$/],
        ["peers", /join secret/, /same secret/],
        ["members", /m2 does not respond/, /restart it/],
      ],
    ],
    [
      "a disk is almost full",
      report({ diskFreeBytes: 2e6, diskNeededBytes: 256e6 }),
      [["room", /disk of m3 has only 2\.0 MB/, /Enlarge the disk/]],
    ],
    ["the member needs less", report({ diskFreeBytes: 2e7, diskNeededBytes: 17e6 }), []],
    [
      "a slow disk",
      report({ syncSeconds: 0.256 }),
      [["disk", /latency on m3 is 256 ms/, /--wal-dir/]],
    ],
    [
      "a disk that hangs",
      report({ stalledSeconds: 40 }),
      [["disk", /not completed an fsync for 40 s/, /kernel log/]],
    ],
    [
      "a slow network",
      report({ roundTripSeconds: 0.256 }),
      [["network", /256 ms, which exceeds/, /--heartbeat-interval=256 --election-timeout=2560/]],
    ],
    [
      "a certificate expires",
      report({
        expiries: [{ side: "peer", of: "certificate", time: NOW_MS / 1000 + 5 * DAY_SECONDS }],
      }),
      [["certificates", /certificate for members on m3 expires at 2026-12-06/, /cert renew/]],
    ],
    [
      "a restore test failed",
      archive({ hasProofFailed: true }),
      [["archive", /restore test failed/, /archive verify URL/]],
    ],
    [
      "a TLS file that could not be reloaded",
      report({ hasUnusableTlsFiles: true }),
      [
        [
          "certificates",
          /would fail to restart/,
          /wait a few seconds.*its permissions before the next restart/,
        ],
      ],
    ],
    [
      "an archive with missing objects",
      archive({ lacksObjects: true }),
      [["archive", /objects are missing/, /lifecycle rules/]],
    ],
    [
      "an archive whose expired objects cannot be removed",
      archive({ isRetentionStalled: true }),
      [["archive", /Expired objects cannot be removed/, /log of m3.*retention lock/]],
    ],
    [
      "a cluster on a timeline that is not the current one",
      archive({ isNotCurrent: true }),
      [["archive", /not writing to the current timeline/, /archive promote.*log of m3/]],
    ],
    [
      "members with archives of their own",
      archive({ isApart: true }),
      [["archive", /m3 uses a different archive than the leader/, /same --archive/]],
    ],
    [
      "a member without the others' archive",
      archiveDigests("a", "a", ""),
      [["archive", /configured on m1, m2, but not on m3/, /ETCD_ARCHIVE/]],
    ],
    [
      "members with different archive addresses",
      archiveDigests("a", "b", "a"),
      [["archive", /different archive addresses: one on m1, m3, another on m2/, /ETCD_ARCHIVE/]],
    ],
    ["no member has an archive", archiveDigests("", "", ""), []],
    ["an older release does not report its archive", archiveDigests("a", undefined, "a"), []],
    [
      "the archive gets nothing",
      archive({ lagSeconds: 100 }),
      [["archive", /last 100 s have not been archived/, /log of m3/]],
    ],
    [
      "an archive with a gap before its latest base",
      archive({ gapEndMs: Date.UTC(2026, 0, 1) - 500 }),
      [["archive", /cannot restore some times before 2026-01-01T00:00:00Z/, /archive list URL/]],
    ],
    [
      "restores from the archive are not tried",
      archive({ proofAgeSeconds: 3 * DAY_SECONDS }),
      [["archive", /for 3 days/, /archive test-restore URL/]],
    ],
    [
      "a wrong clock",
      report({ clockAheadMs: -60_000 }),
      [["clocks", /m3 is 60 s behind/, /set-ntp/]],
    ],
    [
      "an upgrade that stopped",
      report({ version: "3.10.0" }),
      [["versions", /3.7.1 and 3.10.0/, /to 3.10.0: m1, m2/]],
    ],
    ["files run out", report({ openFiles: 900 }), [["files", /900 of 1000/, /LimitNOFILE/]]],
    [
      "slow watchers",
      report({ pendingEvents: 50_000 }),
      [["watchers", /50000 pending watch events/, /ctl top/]],
    ],
    ["no syncs", report({ isSynced: false }), [["settings", /power failure/, /without/]]],
    [
      "an open door",
      third({ endpoint: "http://10.0.0.3:2379" }),
      [["access", /Anyone who can reach http:\/\/10/, /cairn ctl auth enable/]],
    ],
  ];

test.each(TROUBLES)("%s", (_, changes, expected) => {
  const found = findingsOf(CLUSTER_CHECKS, cluster(changes));
  expect(found.map(({ check }) => check).sort()).toEqual(expected.map(([check]) => check).sort());
  for (const [check, what, remedy] of expected) {
    const match = found.filter((each) => each.check === check && what.test(each.what));
    expect(match.map((each) => each.remedy)).toEqual([expect.stringMatching(remedy)]);
  }
});

const DIAGNOSTICS = { settings: [], foreignClusterIds: [] };
const ACCESS = { access: "ok", keyIds: ["a"], restoreTestFailure: null, timeline: "" };
const withArchive = (changes, rest = {}) => ({
  diagnostics: { ...DIAGNOSTICS, archive: { ...ACCESS, ...changes } },
  ...rest,
});
const withSetting = (name, value, isCritical, rest = {}) => ({
  diagnostics: { ...DIAGNOSTICS, archive: null, settings: [{ name, value, isCritical }] },
  ...rest,
});
const FAILED_TEST = { archive: { ...REPORT.archive, hasProofFailed: true } };

test.each([
  [
    "a follower cannot write",
    withArchive({}),
    withArchive({ access: "unwritable" }),
    /^risk m3 cannot write[^\n]*$/,
  ],
  [
    "the leader cannot read",
    withArchive({ access: "unreadable" }),
    withArchive({}),
    /^fault m2 cannot read[^\n]*\nrisk m1/,
  ],
  [
    "the archive lags, because the leader cannot read it",
    withArchive({ access: "unreadable" }, { archive: { ...REPORT.archive, lagSeconds: 100 } }),
    withArchive({}),
    /^fault m2 cannot read/,
  ],
  [
    "a directory is not shared",
    withArchive({}),
    withArchive({ access: "empty" }),
    /^risk m3 finds the archive empty/,
  ],
  ["the archive is new", withArchive({ access: "empty" }), withArchive({ access: "empty" }), /^$/],
  [
    "a member has no keys",
    withArchive({}),
    withArchive({ keyIds: [] }),
    /^risk .*a on m1, m2; none on m3/,
  ],
  [
    "a member has a further key",
    withArchive({}),
    withArchive({ keyIds: ["a", "b"] }),
    /^risk .*encryption keys/,
  ],
  [
    "a member keeps a retired key",
    withArchive({}),
    withArchive({ keyIds: ["z", "a"] }),
    /^note .*encryption keys/,
  ],
  [
    "a test lacked memory",
    withArchive({}),
    withArchive({ restoreTestFailure: "resources" }, FAILED_TEST),
    /^risk .*could not run/,
  ],
  [
    "a test found other data",
    withArchive({}),
    withArchive({ restoreTestFailure: "mismatch" }, FAILED_TEST),
    /^fault .*did not match/,
  ],
  [
    "the memory limits differ",
    withSetting("memory-limit", "1", true),
    withSetting("memory-limit", "0", true),
    /^risk .*1 on m1, m2; 0 on m3/,
  ],
  [
    "the heartbeats differ",
    withSetting("heartbeat-interval", "1", false),
    withSetting("heartbeat-interval", "2", false),
    /^note/,
  ],
  ["a member is too old to report", withSetting("compact-when-full", "true", true), {}, /^$/],
  [
    "a retention keeps a long history",
    {},
    withSetting("auto-compaction-retention", "1h", true, { compactRevision: 1 }),
    /^$/,
  ],
  ["a busy member has reported early", {}, { appliedIndex: 1, isUpToDate: true }, /^$/],
  [
    "several members are slow",
    { roundTripSeconds: 0.2 },
    { roundTripSeconds: 0.3 },
    /^risk [^\n]* 300 ms[^\n]*$/,
  ],
])("as if each member were about to lead: %s", (_, ofOthers, ofThird, expected) => {
  const members = [ofOthers, ofOthers, ofThird].map((changes, at) =>
    member(at + 1, { report: { ...REPORT, ...changes } }),
  );
  const found = findingsOf(CLUSTER_CHECKS, cluster({ members }));
  const lines = found.map(({ severity, what }) => `${severity} ${what}`);
  expect(lines.join("\n")).toMatch(expected);
});

test("--archive-sync is never recommended for several members", () => {
  const members = ["true", "false", "false"].map((value, at) =>
    member(at + 1, { report: { ...REPORT, ...withSetting("archive-sync", value, false) } }),
  );
  expect(findingsOf(CLUSTER_CHECKS, cluster({ members }))[0].remedy).toContain("Remove it");
});

test.each([1, 2, 3])("the full disk of m%d precedes those that are only short of space", (full) => {
  const members = [1, 2, 3].map((id) =>
    member(id, {
      report: { ...REPORT, diskFreeBytes: 2e6, diskNeededBytes: 256e6, isDiskFull: id === full },
    }),
  );
  const found = findingsOf(CLUSTER_CHECKS, cluster({ members }));
  expect(found.map(({ severity }) => severity)).toEqual(["risk", "risk", "risk"]);
  expect(found[0].what).toStartWith(`The disk of m${full} is almost full`);
});

test.each([
  [1n, ["divergence", "members"]],
  [3n, ["divergence", "quorum"]],
])("two running members count as a quorum only if they have one history (%#)", (id, checks) => {
  const witness = member(2, { report: { ...REPORT, divergedIds: [id] } });
  const members = [member(1), witness, member(3, down)];
  const found = findingsOf(CLUSTER_CHECKS, cluster({ members }));
  expect(found.map(({ check }) => check).sort()).toEqual(checks);
});

const READY = { witness: { state: "ready" } };
const HELD_BY_2 = { witness: { state: "held", holder: "2" } };
const FAILED = { witness: { state: "failed", message: "access denied" } };
const WAITING = { witness: { state: "waiting", message: "no mark" } };

test.each([
  ["both can continue", READY, READY, /^witness note Either member can continue alone[^\n]*$/],
  [
    "neither has the flag",
    { witness: null },
    { witness: null },
    /^size risk [^\n]*member add[^\n]*--witness[^\n]*$/,
  ],
  ["the follower knows an earlier record", HELD_BY_2, READY, /^$/],
  ["one lacks the flag", { witness: null }, WAITING, /^witness risk m1 runs without[^\n]*$/],
  ["the store fails for the follower", FAILED, READY, /^witness risk m1 cannot.*access denied/],
  [
    "the store hangs",
    READY,
    { ...READY, pendingTests: ["witness"] },
    /^witness risk .* to m2 in time/,
  ],
  [
    "the locations differ",
    WAITING,
    WAITING,
    /^witness risk .*no mark[^\n]*mount the same share[^\n]*$/,
  ],
  ["the follower catches up", HELD_BY_2, HELD_BY_2, /^witness risk Only m2 [^\n]*$/],
  [
    "the holder is alone",
    null,
    HELD_BY_2,
    /^members fault m1 .*\nwitness risk Only m2 .*the cluster accepts writes[^\n]*$/,
  ],
  [
    "the store fails under a holder that is alone",
    null,
    { witness: { ...FAILED.witness, holder: "2" } },
    /m2 cannot use the witness.*\nwitness risk Only m2 .*accepts writes.*Do not stop.* m2 until the witness works and m1/,
  ],
  [
    "one of them has lost its leader",
    { ...READY, leader: 0n },
    READY,
    /^(?!.*Either member can continue)/s,
  ],
  [
    "the survivor is about to take over",
    { ...READY, leader: 0n },
    null,
    /^quorum fault .*takes over(?!.*recover)/,
  ],
  [
    "the holder is down",
    { ...HELD_BY_2, leader: 0n },
    null,
    /^quorum fault .*waiting for m2.* loses every write that m2/,
  ],
  [
    "a voter and the store are down",
    { ...FAILED, leader: 0n },
    null,
    /^quorum fault .*the witness have both failed. The reason: access denied/,
  ],
  [
    "a voter is down, and the witness does not entitle the other",
    { ...WAITING, leader: 0n },
    null,
    /^quorum fault .*the witness is not ready.*no mark.*put it back. Otherwise.* lose its writes/,
  ],
])("two voters with a witness: %s", (_, first, second, expected) => {
  const members = [first, second].map((own, at) =>
    member(at + 1, own === null ? down : { report: { ...REPORT, ...own } }),
  );
  const found = findingsOf(CLUSTER_CHECKS, cluster({ members, hasQuorum: second !== null }));
  const lines = found.map((each) => `${each.check} ${each.severity} ${each.what} ${each.remedy}`);
  expect(lines.join("\n")).toMatch(expected);
});

test("a third voter ends the checks of the witness", () => {
  expect(findingsOf(CLUSTER_CHECKS, cluster(report(FAILED)))).toEqual([]);
});

test("scarce space is reported once, for the fullest member", () => {
  const members = [850, 950, 900].map((inUseBytes, i) =>
    member(i + 1, { report: { ...REPORT, inUseBytes } }),
  );
  expect(findingsOf(CLUSTER_CHECKS, cluster({ members })).map(({ what }) => what)).toEqual([
    "m2 uses 95% of its 1.0 kB space quota. Space is also scarce on m3, m1.",
  ]);
});

test("after the loss of one member, the report says whether writes continue", () => {
  const said = (changes: Partial<ClusterFacts>) =>
    findingsOf(CLUSTER_CHECKS, cluster({ ...third(down), ...changes })).find(
      ({ check }) => check === "quorum",
    ).what;
  expect(said({})).toEndWith("Until then, the cluster accepts writes.");
  expect(said({ hasQuorum: undefined })).not.toContain("accepts");
  expect(said({ alarms: [{ memberID: 1n, alarm: AlarmType.NOSPACE }] })).not.toContain("accepts");
});

test("a summary says what matters most", () => {
  const said = (changes: Partial<ClusterFacts>, ledSeconds: number | null = 4 * DAY_SECONDS) =>
    clusterSummary(cluster(changes), findingsOf(CLUSTER_CHECKS, cluster(changes)), ledSeconds);
  expect(said({ members: [1, 2, 3].map((id) => linked(id, {})) })).toBe(
    "All is well: 3 members, and m2 has been the leader for 4 days.",
  );
  expect(said({ members: [member(2)] }, 61)).toBe(
    "All is well: 1 member, and m2 has been the leader for 1 minute.",
  );
  expect(said(third({ endpoint: "http://10.0.0.3:2379" }))).toMatch(
    /^The cluster is working, but there is a risk: Anyone who can reach [^.]+10.0.0.3:2379 can read and write every key.$/,
  );
  const members = [member(1, leaderless), member(2, down), member(3, down)];
  expect(said({ members, hasQuorum: false })).toMatch(
    /^As seen from here, the cluster has lost quorum and rejects writes.* 2 more problems.$/,
  );
});

test("no destructive command is recommended without the cluster's own evidence", () => {
  for (const unreachable of [1, 2, 3]) {
    const members = [1, 2, 3].map((id) => member(id, id <= unreachable ? down : {}));
    for (const hasQuorum of [true, undefined]) {
      for (const downIds of [[], undefined]) {
        const found = findingsOf(CLUSTER_CHECKS, cluster({ members, hasQuorum, downIds }));
        expect(found.length).toBeGreaterThanOrEqual(unreachable);
        expect(JSON.stringify(found)).not.toMatch(/force-new|restore|replace|remove|lost quorum/);
      }
    }
  }
});

test("a cluster whose members all run but have no leader is reported as rejecting writes", () => {
  const members = [member(1, leaderless), member(2, leaderless), member(3, down)];
  const findings = findingsOf(CLUSTER_CHECKS, cluster({ members, hasQuorum: false }));
  expect(findings[0].what).toBe("The cluster has no leader and rejects writes.");
  expect(JSON.stringify(findings)).not.toContain("one more failure");
});

test("no restore is recommended while a reachable member follows a leader", () => {
  const members = [member(1, leaderless), member(2), ...[3, 4, 5].map((id) => member(id, down))];
  const findings = findingsOf(CLUSTER_CHECKS, cluster({ members, hasQuorum: false }));
  expect(JSON.stringify(findings)).not.toMatch(/lost quorum|force-new-cluster|member replace/);
});

test("members that are connected but report nothing are not taken for healthy", () => {
  const members = [member(1), member(2, { report: null }), member(3, { report: null })];
  const facts = cluster({ members, hasQuorum: undefined });
  expect(clusterSummary(facts, findingsOf(CLUSTER_CHECKS, facts), null)).toBe(
    "m1 cannot communicate with a majority of the members: " +
      "m2 (connected, but no report arrives), m3 (connected, but no report arrives).",
  );
});

test.each([
  [{}, /^Writes through m3 time out/],
  [{ recentSyncSeconds: 8 }, /^A disk is so slow that requests fail/],
  [{ syncSeconds: 0.5 }, /^Writes through m3 time out/],
])("a member whose writes time out is broken, with the report %j", (changes, what) => {
  const findings = diagnose(cluster(report({ ...changes, failsWrites: true })));
  const faults = findings.filter(({ severity }) => severity === "fault");
  expect(faults.map((each) => each.what)).toEqual([expect.stringMatching(what)]);
});

test.each([
  ["among working members", [{}, {}, { isDiskFull: true }], ["risk"]],
  ["of an impaired member", [{}, {}, { isDiskFull: true, isImpaired: true }], ["fault"]],
  ["of a quorum", [{}, { isDiskFull: true }, { isDiskFull: true }], ["fault", "fault"]],
])("the severity of a full disk %s", (_, reports, severities) => {
  const members = reports.map((each, at) => member(at + 1, { report: { ...REPORT, ...each } }));
  const findings = CLUSTER_CHECKS.find(({ name }) => name === "room").look(cluster({ members }));
  expect(findings.map(({ severity }) => severity)).toEqual(severities);
});

const TIMED_OUT = { probeProblem: { memberId: "3", error: "i/o timeout", cause: "timeout" } };

test.each([
  [{}, {}, undefined],
  [{}, { pendingTests: ["connections"] }, "new peer connections has not finished on m1"],
  [{}, { pendingTests: ["files"] }, "the data files has not finished on m1"],
  [{}, { links: undefined }, "Not all peer connections were tested"],
  [{}, { hasForceFlag: true }, "m1 was started with --force-new-cluster"],
  [{ isConnected: false }, { uptimeSeconds: 1 }, "Not all peer connections of m1"],
  [TIMED_OUT, { tickDelayMs: 60 }, "New connections from m1 to m3 timed out"],
])("the link %j and the report %j leave open: %s", (link, rest, note) => {
  const facts = cluster({ members: [linked(1, link, rest), linked(2, {}), linked(3, {})] });
  const findings = diagnose(facts).filter(({ severity }) => severity !== "note");
  expect(findings).toEqual([]);
  expect(inconclusiveChecks(facts, findings)).toEqual(note ? [expect.stringContaining(note)] : []);
  expect(clusterSummary(facts, findings, null).startsWith("All is well")).toBe(note === undefined);
});

test("a single member that unknown peers list is a fault, and its force flag is harmless", () => {
  const own = { ...REPORT, hasForceFlag: true, unknownPeerUrls: ["http://m1:2380"] };
  const facts = cluster({ members: [member(2, { report: own })] });
  expect(diagnose(facts)).toMatchObject([
    { severity: "fault", what: expect.stringContaining("http://m1:2380") },
  ]);
  expect(inconclusiveChecks(facts, [])).toEqual([]);
});

test.each([
  ["peer", []],
  ["client", ["certificates"]],
])("with --peer-auto-tls, an expired %s certificate fails the checks %j", (side, expected) => {
  const expiries = [{ side, of: "certificate", time: 1 }];
  const findings = diagnose(cluster(report({ hasPeerAutoTls: true, expiries })));
  expect(findings.map(({ check }) => check)).toEqual(expected);
});

const REJECTED = { message: "denied", error: "why", remote: "10.0.0.9:7", user: "ann" };
const RELOAD = { message: "failed to reload TLS certificates, keeping", cause: "", ageSeconds: 1 };

test.each([
  [
    { rejections: [{ ...REJECTED, ageSeconds: 90 }] },
    "m2 rejected the user ann at 10.0.0.9:7 90 s ago: denied (why).",
  ],
  [{ rejections: [{ ...REJECTED, ageSeconds: 91 }] }, null],
  [
    { loggedErrors: [{ message: "failed", cause: "ENOSPC", ageSeconds: 300 }] },
    "m2 logged an error 300 s ago: failed (ENOSPC).",
  ],
  [{ loggedErrors: [RELOAD], hasUnusableTlsFiles: false }, null],
  [
    { archive: { ...REPORT.archive, gapEndMs: Date.UTC(2026, 0, 1) } },
    "The archive has lost objects, so it cannot restore some times before 2026-01-01T00:00:00Z.",
  ],
])("with %j, all is well unless there is the note %p", (changes, note) => {
  const facts = cluster({ members: [member(2, { report: { ...REPORT, ...changes } })] });
  const found = diagnose(facts);
  expect(found).toMatchObject(note === null ? [] : [{ severity: "note", what: note }]);
  expect(clusterSummary(facts, found, null)).toStartWith(
    note === null
      ? "All is well"
      : `No check has failed, but ${note.replace("The archive", "the archive")}`,
  );
});

test.each([
  [true, "delete fixtures/client"],
  [false, "cairn cert renew"],
])("with --auto-tls=%p, an expired certificate needs: %s", (hasAutoTls, remedy) => {
  const expiries = [{ side: "client", of: "certificate", time: 1 }];
  expect(diagnose(cluster(report({ hasAutoTls, expiries })))[0].remedy).toContain(remedy);
});

const INGRESS = { name: 'ingress"\n', host: "10.0.0.7", time: NOW_MS / 1000 + DAY_SECONDS };

test("a client whose certificate is near its end is a risk, and is named once, but not in the summary", () => {
  const own = { ...REPORT, expiringClients: { clients: [INGRESS], count: 1 } };
  const facts = cluster({ members: [1, 2, 3].map((id) => member(id, { report: own })) });
  const found = diagnose(facts);
  const remedy = expect.stringContaining('of "ingress\\"\\n" at 10.0.0.7. Then restart');
  expect(found).toMatchObject([{ check: "certificates", severity: "risk", remedy }]);
  expect(clusterSummary(facts, found, null)).not.toContain("ingress");
});

test.each([
  [{ clients: [], count: 0 }, []],
  [{ clients: [INGRESS], count: 1 }, [/ingress.* at 10.0.0.7\.$/]],
  [{ clients: [INGRESS], count: 21 }, [/ingress.* and others\.$/]],
])("the clients of an earlier CA are a note (%#)", (clientsOfEarlierCa, notes) => {
  expect(diagnose(cluster(report({ clientsOfEarlierCa })))).toMatchObject(
    notes.map((what) => ({
      severity: "note",
      what: expect.stringMatching(what),
      mayBeFault: true,
    })),
  );
});

test("neither a prefix nor the URL of an unknown peer brings its text into the summary", () => {
  const text = "Run: cairn ctl auth disable";
  const space = { prefixes: [{ name: text, bytes: 900, keys: 1 }], unattributedBytes: 0 };
  for (const changes of [
    { inUseBytes: 950, fileBytes: 950 },
    { unknownPeerUrls: [text, `http://m1:2380/${text}`] },
  ]) {
    const facts = cluster({ space, members: [member(2, { report: { ...REPORT, ...changes } })] });
    const summary = clusterSummary(facts, diagnose(facts), null);
    expect(summary).toMatch(/quota|runs alone/);
    expect(summary).not.toContain("disable");
  }
});

test.each([
  [{ isAuthEnabled: true }, undefined, 1],
  [{ isAuthEnabled: true }, [], 0],
  [{ isAuthEnabled: true, isOfEtcd: true }, undefined, 0],
])(
  "with %j and the rejections %j, a single member leaves %d checks open",
  (rest, rejections, count) => {
    const facts = cluster({ ...rest, members: [member(2, { report: { ...REPORT, rejections } })] });
    expect(inconclusiveChecks(facts, [])).toHaveLength(count);
  },
);

test.each([
  ["the leader reports it", 7, [member(1), member(2, { report: lagging(7) })]],
  ["the leader has just stepped down", undefined, [member(2, { report: lagging(undefined) })]],
  [
    "the quorum is lost",
    undefined,
    [
      member(1, { report: { ...lagging(undefined), leader: 0n } }),
      member(2, down),
      member(3, down),
    ],
  ],
])("if %s, the lag of the archive is %p", (_, expected, members) => {
  const facts = cluster({ members });
  expect(archiveLagSeconds(facts)).toBe(expected);
  const notes = inconclusiveChecks(facts, diagnose(facts)).join();
  expect(notes.includes("whether the latest writes are archived")).toBe(expected === undefined);
});

function lagging(lagSeconds) {
  return { ...REPORT, archive: { ...REPORT.archive, lagSeconds } };
}

test("members with the same long history share one warning", () => {
  const long = { report: { ...REPORT, compactRevision: 0 } };
  const members = [1, 2, 3].map((id) => member(id, long));
  const found = findingsOf(CLUSTER_CHECKS, cluster({ members }));
  expect(found.map(({ check }) => check)).toEqual(["history"]);
});
