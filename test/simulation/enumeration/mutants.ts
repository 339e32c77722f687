/** Guards of the pure decisions, each removed by one edit. The enumeration must find a counterexample. */
import type { Incident } from "../mutants/incidents.ts";

type Guard = readonly [name: string, from: string, to: string];

const SINGLE = "single member";
const MANUAL = "manual cluster, archive";
const ARCHIVE = "self-managed cluster, archive";
const VOLUMES = "self-managed cluster, volumes";
const ONE_FOUNDER = "one founder, volumes";

/** `focus` selects the models. */
function guards(file: string, focus: string, ...list: Guard[]): Omit<Incident, "number">[] {
  return list.map(([name, from, to]) => ({ name, focus, edits: [{ file, from, to }] }));
}

function tested(file: string, testFile: string, name: string, ...list: Guard[]) {
  return guards(file, "", ...list).map((each) => ({ ...each, test: { file: testFile, name } }));
}

const START = "member/data/plan-start.ts";
const RECOVERY = "member/recovery/plan-recovery.ts";
const OWN = "archive/catalog/own-timeline.ts";
const STEP = "self-managed/next-step.ts";

const MUTANTS = [
  guards(
    START,
    SINGLE,
    ["a replaced instance takes the cluster back", "epoch?.takenOver !== undefined", "false"],
    ["a replaced instance forks without being forced", "if (!facts.isForced)", "if (false)"],
    ["a replaced instance forks from a single member", "facts.archivedIds.length > 1", "true"],
    ["a member with peers is compared with the archive", "database.memberCount > 1", "false"],
    ["a promotion is ignored", 'comparison.kind === "promoted"', "false"],
    [
      "an older copy of the archive replaces synced writes",
      "wasSynced && agreedIndex > 0",
      "false",
    ],
    ["a rollback is ignored", "current?.timeline ?? epoch.timeline", "epoch.timeline"],
    ["a recovered member does not keep its data", "!hasRemoved && !isForcedOut", "!isForcedOut"],
    ["a forced member does not keep its data", "!hasRemoved && !isForcedOut", "!hasRemoved"],
    ["one of several founders starts alone", "founding.founderCount > 1", "false"],
    ["empty founders ignore the archive", "timelines.length === 0", "true"],
    ["a single member takes over a larger cluster", "archivedIds.length < 2", "true"],
    ["a forbidden takeover happens", "if (facts.allowsTakeover)", "if (true)"],
  ),
  guards(
    START,
    ARCHIVE,
    ["a member restarts without withdrawing its stop record", "stopRecord !== null &&", "false &&"],
    ["a member restarts after a wake", 'typeof laterWake === "string"', "false"],
    [
      "a self-managed member takes over without a survey",
      'if (facts.isSelfManaged) return { kind: "set-aside"',
      'if (false) return { kind: "set-aside"',
    ],
  ),
  guards(START, MANUAL, [
    "a late founder is rejected",
    "founding.runningClusterId === founding.clusterId",
    "false",
  ]),
  guards(
    RECOVERY,
    MANUAL,
    ["a recovery ignores an outage", "!facts.allowsUnreachableArchive", "false"],
    ["a recovery ignores the writes of a majority", "archive.isAhead ||", ""],
    ["a recovery ignores the writes of an earlier survivor", "|| archive.isTakenOver)", ")"],
    ["a survivor behind the archive keeps its data", 'relation === "contains" &&', ""],
    ["a survivor ahead of the archive restores it", 'relation === "contains" &&', "false &&"],
    [
      "a survivor keeps its data after a takeover",
      '"contains" && !archive.isTakenOver',
      '"contains"',
    ],
    ["a removed member cannot recover", '"diverged" && !archive.isTakenOver', '"diverged"'],
  ),
  guards(
    OWN,
    MANUAL,
    ["a takeover goes unnoticed", "end.epoch > own.epoch &&", "false &&"],
    [
      "a survivor that forks is compared with the current timeline",
      "catalog.timelines.has(own) && !promoted.includes(own)",
      "false",
    ],
    [
      "a copy marks itself as current",
      'isOnly && begun?.origin === "first" ? [current] : null',
      "[]",
    ],
    [
      "the first timeline is not marked as current",
      "if (isOnly || root === undefined) return [];",
      "if (isOnly) return null;",
    ],
  ),
  guards(OWN, SINGLE, [
    "a member without data continues the latest timeline",
    "own.includes(current)) return current",
    "own.includes(current)) return own.at(-1)!",
  ]),
  guards("archive/catalog/unpromoted.ts", MANUAL, [
    "a restore ignores a timeline with later writes",
    "rivals.length === 0",
    "true",
  ]),
  guards("archive/writer/sleep.ts", MANUAL, [
    "a recovery does not name the removed members",
    ", ...removedIds]",
    "]",
  ]),
  guards("archive/writer/sleep.ts", ARCHIVE, [
    "an interrupted wake hides a clean stop",
    "earlier === undefined ?",
    "true ?",
  ]),
  guards(
    STEP,
    ARCHIVE,
    ["a crash passes for a clean stop", " || !archive.isClean", ""],
    [
      "a cluster wakes beside a running voter",
      "[...peers.values()].some(isActiveOrUnknown)",
      "false",
    ],
    ["founders ignore an unusable archive", 'archive.kind === "empty"', 'archive.kind !== "own"'],
    [
      "founders ignore the archived cluster",
      'archive.kind === "empty"',
      'archive.kind !== "unusable"',
    ],
    ["a cluster wakes after a crash without the flag", "if (mayWakeAfterCrash)", "if (true)"],
    ["a cluster never wakes after a clean stop", "if (afterSleep !== null)", "if (false)"],
  ),
  guards(
    STEP,
    ONE_FOUNDER,
    ["a founder ignores running members", "if (running.length > 0)", "if (false)"],
    ["a founder does not wait for contacts", "!observation.hasListened", "false"],
    [
      "a member that is not a founder founds",
      "!observation.founders.some(({ name }) => name === self.name)",
      "false",
    ],
    ["a former member founds", "if (observation.isFormer)", "if (false)"],
  ),
  guards(
    STEP,
    VOLUMES,
    ["a founder does not record the founders", "!isSameSet(founders, recorded)", "false"],
    ["a member joins before it was added", 'caller === "added"', "true"],
  ),
  guards(
    "self-managed/clean-stop.ts",
    ARCHIVE,
    ["one stop record is enough", ">= majorityOf(voters.length)", ">= 1"],
    [
      "a stop record counts although a crashed leader may have committed more",
      "lastIndex <= archivedIndex ||",
      "true ||",
    ],
  ),
  guards(
    "self-managed/leaderless-step.ts",
    VOLUMES,
    [
      "a member recovers although a peer has a leader",
      "running.some(({ hasLeader }) => hasLeader)",
      "false",
    ],
    ["a member recovers although a peer has a later log", "compareLogs(peer, own) > 0", "false"],
    ["two survivors without a leader both leave", '"removed" && hasLeader', '"removed"'],
  ),
  guards("self-managed/superseded.ts", VOLUMES, [
    "two survivors both leave",
    "removedIds.includes(id)",
    "false",
  ]),
  guards(
    "self-managed/rivals.ts",
    ONE_FOUNDER,
    ["a second cluster keeps serving", "peer.hasLeader &&", "false &&"],
    ["a cluster yields to one without a leader", "peer.hasLeader &&", ""],
    ["the original cluster yields", " || !isOlder", ""],
  ),
  guards("self-managed/next-change.ts", VOLUMES, [
    "a member that is merely down is removed",
    "!view.applicants.some((applicant) => isSamePlace(member, applicant))",
    "member.isHealthy",
  ]),
];

/** Guards whose situation the models do not have, each with the unit test that must fail instead. */
const TESTED = [
  tested(
    RECOVERY,
    "src/member/recovery/plan-recovery.test.ts",
    "plans a recovery with",
    ["a recovery continues a replaced timeline", 'successor !== ""', "false"],
    ["a possible copy restores the archive", "!archive.isOwn ||", ""],
    ["a recovery restores a timeline without a base", "archive.revision === null", "false"],
    ["a member with --wal-dir restores the archive", "if (facts.hasWalDirectory)", "if (false)"],
  ),
  tested(OWN, "src/archive/writer/leader-change.test.ts", "a member that has joined", [
    "a member that has joined does not know its timeline",
    "!hasJoined ||",
    "true ||",
  ]),
  tested(OWN, "src/archive/writer/removed-members.test.ts", "adopts no later one", [
    "a gap hides a takeover",
    "<= own.epoch",
    "<= Infinity",
  ]),
  tested("self-managed/clean-stop.ts", "src/self-managed/clean-stop.test.ts", "a stop, if", [
    "a stop record counts although its log is not archived",
    "commit <= archivedIndex",
    "true",
  ]),
];

export const planMutants: readonly Incident[] = [...MUTANTS, ...TESTED]
  .flat()
  .map((mutant, at) => ({
    number: at + 1,
    ...mutant,
  }));
