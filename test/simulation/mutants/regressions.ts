/** Fixes that a named test covers, each removed by an exact edit. The test must then fail. */
import type { Incident } from "./incidents.ts";

type Row = [
  name: string,
  testFile: string,
  testName: string,
  file: string,
  from: string,
  to: string,
];

const LEADER_CHANGE = "src/archive/writer/leader-change.test.ts";
const SYNCED_RESTART = "src/archive/writer/synced-restart.test.ts";
const MANAGED = "test/simulation/managed/managed-simulation.test.ts";
const PERIODS = [
  "src/archive/catalog/periods.test.ts",
  "stay apart when they are promoted in turn",
] as const;

const ROWS: readonly Row[] = [
  [
    "a member that has joined begins a copy",
    LEADER_CHANGE,
    "has joined from a snapshot continues the current timeline",
    "archive/catalog/own-timeline.ts",
    "!hasJoined || timeline !== names.at(-1)",
    "true",
  ],
  [
    "a member that has joined begins a copy after a gap",
    LEADER_CHANGE,
    "whose leader crashed right after a gap",
    "archive/catalog/own-timeline.ts",
    "current ? ancestry.includes(current)",
    "current ? timeline === current",
  ],
  [
    "an overtaken leader begins a second timeline",
    LEADER_CHANGE,
    "if another one has begun it since its search",
    "archive/writer/timeline-writer.ts",
    "latest.some((name) => !this.#searched.has(name))",
    "false",
  ],
  [
    "a synced member applies its own log before it is the leader",
    SYNCED_RESTART,
    "applies no unarchived entry",
    "archive/writer/fence.ts",
    "if (!source.isAlone() && !(instance.isSynced && source.leads()))",
    "if (!source.leads())",
  ],
  [
    "a takeover skips revisions after a synced instance without writes",
    SYNCED_RESTART,
    "skips no revisions",
    "archive/timeline/begin-epoch.ts",
    "instance.isSynced && (previous.isComplete || !keepsRevision)",
    "false",
  ],
  [
    "a truncated read is merged",
    "src/archive/writer/archiver.test.ts",
    "is not merged in part",
    "archive/format/archive-files.ts",
    "await paced(this.tools, checking).catch((error) => this.noteAndThrow(name, error));",
    "",
  ],
  [
    "a base waits for the database in a busy loop",
    "src/archive/writer/base-writer.test.ts",
    "without a busy loop",
    "archive/writer/base-writer.ts",
    "await pause(this.#clock, APPLY_MS);",
    "await pause(this.#clock, 0);",
  ],
  [
    "the periods of two timelines around a gap are merged",
    ...PERIODS,
    "archive/catalog/catalog.ts",
    "tenures.some((tenure) => tenure.lineage.includes(timeline))",
    "false",
  ],
  [
    "a revision after a gap is restored from the earlier timeline",
    ...PERIODS,
    "archive/catalog/locate-moment.ts",
    "lineage.slice(0, lineage.indexOf(used) + 1)",
    "lineage",
  ],
  [
    "a removed leader is alone when one member remains",
    "test/simulation/scenarios/stories.test.ts",
    "a removed leader does not take itself",
    "server/wiring/state-feed.ts",
    " && !membership.isRemoved(storage.memberId)",
    "",
  ],
  [
    "a learner's former leader prevents a recovery",
    MANAGED,
    "a learner that still knows a former leader",
    "member/recovery/watch-requests.ts",
    "node.leader() !== 0n && node.raft.configuration.voters.includes(memberId);",
    "node.leader() !== 0n;",
  ],
  [
    "a woken member serves before the archive shows that it runs",
    MANAGED,
    "outage and crash during a wake",
    "member/archive/attach-archiver.ts",
    "if (!needsTakeover) ready",
    "if (!needsArchive) ready",
  ],
  [
    "a wake fences members that have resumed during its download",
    MANAGED,
    "restart during a wake elsewhere",
    "member/self-managed/wake.ts",
    "await confirm(latest);",
    "",
  ],
  [
    "a member wakes the cluster under the ID with which it has applied",
    MANAGED,
    "sleep during a join",
    "member/self-managed/enter-cluster.ts",
    "identityOf(randomMemberId(options), options)",
    "self",
  ],
  [
    "getMany ignores serializable",
    "src/client/public/reads.test.ts",
    "continues with linearizable reads",
    "client/public/get-many.ts",
    "{ key, revision, serializable, with_expiry: true }",
    "{ key, revision }",
  ],
  [
    "a commit writes no part of the usage map",
    "src/bbolt/usage-map.test.ts",
    "writes only the parts of the map that changed",
    "bbolt/write-transaction.ts",
    "this.usageMap = map;\n    return changed;",
    "this.usageMap = map;\n    return [];",
  ],
];

export const regressions: readonly Incident[] = ROWS.map(
  ([name, testFile, testName, file, from, to], at) => ({
    number: 301 + at,
    name,
    test: { file: testFile, name: testName },
    edits: [{ file, from, to }],
  }),
);
