/** Each safety rule of a self-managed cluster, broken by a few exact edits. The simulation must find them all. */
import type { Edit } from "../../../src/io/testing/changed-source.ts";
import type { Incident } from "../mutants/incidents.ts";
import { REJECT_PUTS, REJECT_READS } from "../mutants/rejections.ts";

function edit(file: string, from: string, to: string): Edit {
  return { file: file.includes("/") ? file : `self-managed/${file}`, from, to };
}

const IGNORE_CONTACTS = edit(
  "member/self-managed/enter-cluster.ts",
  "this.#contacts.add(url);",
  ";",
);
const NEVER_SUPERSEDED = edit("superseded.ts", 'peer.caller === "removed"', "false");

const MUTANTS: readonly [name: string, focus: string, ...edits: Edit[]][] = [
  [
    "discovery decides: the founders are those that respond",
    "volumes",
    edit("next-step.ts", 'if (failures !== "") return', "if (false) return"),
    edit(
      "next-step.ts",
      "peer.name !== founder.name\n    ) {",
      "peer.name !== founder.name) { continue;",
    ),
  ],
  [
    "a founder does not wait for a second round",
    "volumes",
    edit(
      "member/self-managed/enter-cluster.ts",
      "backoff.reset();",
      "return { agreedStart: foundingStart(id, step.founders, options.newDigest) };",
    ),
  ],
  [
    "a discovered peer with data does not prevent a founding",
    "volumes",
    edit("member/self-managed/survey.ts", "await visitAll(urls);", ""),
    IGNORE_CONTACTS,
  ],
  [
    "a timeline in the archive does not prevent a founding",
    "archive",
    edit("next-step.ts", 'archive.kind === "empty"', 'archive.kind !== "own" || !archive.isClean'),
  ],
  [
    "an empty disk keeps the ID of the old voter",
    "volumes",
    edit(
      "member/self-managed/member-files.ts",
      "return this.record({ id, founders: [] });",
      "return this.record({ id: BigInt(Bun.hash(this.#options.name)), founders: [] });",
    ),
    edit(
      "member/self-managed/managed-member.ts",
      'known.clientUrls.length > 0 ? "started" : "added"',
      '"added"',
    ),
    edit("next-step.ts", 'return { kind: "renew-id" };', 'return wait("an ID");'),
  ],
  [
    "a learner reports that it is ready",
    "volumes",
    edit(
      "member/self-managed/managed-member.ts",
      "!this.#isVoter() || this.#isLeaving",
      "this.#isLeaving",
    ),
  ],
  [
    "a change may leave fewer healthy voters than a quorum",
    "volumes",
    edit(
      "next-change.ts",
      "return voters.filter(({ isHealthy }) => isHealthy).length >= majorityOf(voters.length);",
      "return true;",
    ),
  ],
  [
    "a member that is merely down is removed",
    "volumes",
    edit(
      "next-change.ts",
      "if (!view.applicants.some((applicant) => isSamePlace(member, applicant)))",
      "if (member.isHealthy)",
    ),
  ],
  [
    "a removed member learns of its removal only from the peers that it knows",
    "volumes",
    edit("leaderless-step.ts", 'caller === "removed"', "false"),
    NEVER_SUPERSEDED,
  ],
  [
    "a member whose log was rolled back does not join again",
    "volumes",
    edit("server/wiring/member.ts", "onLostLog(error);", ""),
  ],
  [
    "a member without a leader recovers the quorum by itself",
    "volumes",
    edit("member/recovery/watch-requests.ts", "if (!hasRequest) continue;", ""),
    edit("member/recovery/watch-requests.ts", "isPreview || !files.accept()", "false"),
  ],
  [
    "a cluster wakes without a record of a clean stop",
    "archive",
    edit("clean-stop.ts", "return complete.some(", "return true || complete.some("),
  ],
  [
    "one stop record is enough",
    "archive",
    edit("clean-stop.ts", ">= majorityOf(voters.length)", ">= 1"),
  ],
  [
    "a stop is clean although a crashed leader may have committed more",
    "archive",
    edit("clean-stop.ts", "lastIndex <= archivedIndex ||", "true ||"),
  ],
  [
    "a member starts again without withdrawing its stop record",
    "archive",
    edit("member/self-managed/sleep.ts", "await withdrawStop(archive, record);", ""),
  ],
  [
    "a wake after a crash keeps the revision",
    "archive",
    edit("member/self-managed/wake.ts", "keepsRevision: isClean", "keepsRevision: true"),
  ],
  [
    "old members keep serving after a wake",
    "archive",
    edit("archive/writer/left-behind.ts", "wake !== null && !wasMember!(wake.memberId)", "false"),
  ],
  [
    "a shrink removes the lowest-numbered members",
    "volumes",
    edit("next-change.ts", ".sort(byName).slice(0, size)", ".sort(byName).slice(-size)"),
  ],
  ["contact from a member with data does not prevent a founding", "volumes", IGNORE_CONTACTS],
  ["a removed member serves alone on a disk from when the size was 1", "volumes", NEVER_SUPERSEDED],
  [
    "a woken member serves before the archive shows that it runs",
    "archive",
    edit(
      "member/archive/attach-archiver.ts",
      "if (!needsTakeover) ready",
      "if (!needsArchive) ready",
    ),
  ],
  [
    "a wake fences members that have resumed during its download",
    "archive",
    edit("member/self-managed/wake.ts", "await confirm(latest);", ""),
  ],
  [
    "a member wakes the cluster under the ID with which it has applied",
    "archive",
    edit(
      "member/self-managed/enter-cluster.ts",
      "identityOf(randomMemberId(options), options)",
      "self",
    ),
  ],
  ["every write times out", "volumes", REJECT_PUTS],
  ["every read times out", "volumes", REJECT_READS],
  [
    "no member ever joins",
    "volumes",
    edit("next-step.ts", 'return { kind: "join", cluster };', 'return wait("a quorum");'),
  ],
  [
    "no member ever wakes the cluster",
    "archive",
    edit(
      "member/self-managed/enter-cluster.ts",
      "await waker!.wake(",
      `"the archive is unavailable" ?? waker!.wake(`,
    ),
  ],
  [
    "every recovery of the quorum is rejected",
    "volumes",
    edit(
      "leaderless-step.ts",
      'own.lastIndex === 0 ? "this member has no data" : null',
      '"this member has no data"',
    ),
  ],
];

const RIVALS = "test/simulation/managed/rivals.test.ts";
const SCENARIOS = "test/simulation/managed/managed-simulation.test.ts";
const SOCKETS = "src/member/self-managed/survey-sockets.test.ts";
const WATCH = "member/self-managed/rival-watch.ts";
const SPREADS = "the stop spreads";

/** Guards whose situation only a scripted test creates. */
const SCRIPTED: readonly [name: string, file: string, test: string, edit: Edit][] = [
  [
    "a follower that was replaced by a wake adopts the new epoch",
    "src/archive/writer/removed-members.test.ts",
    "a follower without an epoch adds nothing",
    edit(
      "archive/writer/left-behind.ts",
      "(await findForeignWake(archive, end, members)) !== null",
      "false",
    ),
  ],
  [
    "an applicant is not called back",
    SCENARIOS,
    "application from a replaced process",
    edit("member/self-managed/call-backs.ts", "if (!isApplicant(applicant, peer)) return;", ""),
  ],
  [
    "the last member does not use its grace period",
    SCENARIOS,
    "archive outage during a sleep",
    edit("member/archive/attach-archiver.ts", "leftMs() > 0 && mayHoldLastCopy()", "false"),
  ],
  [
    "a second cluster keeps accepting writes",
    SCENARIOS,
    "second founding during a partition",
    edit("rivals.ts", "peer.hasLeader && peer.members.some(isSelf)", "false"),
  ],
  [
    "a stop does not reach the other members",
    RIVALS,
    SPREADS,
    edit(WATCH, "{ ...request, clusterId, yieldsTo }", "{ ...request, clusterId }"),
  ],
  [
    "a restart ends a stop",
    RIVALS,
    SPREADS,
    edit(WATCH, "this.#setYield(this.#stored.yieldsTo);", "this.#store({ yieldsTo: undefined });"),
  ],
  [
    "--ignore-cluster has no effect",
    RIVALS,
    SPREADS,
    edit(WATCH, "options.ignoredClusters?.includes(hexId(rival))", "false"),
  ],
  [
    "the original cluster yields to a later one",
    RIVALS,
    "the original cluster does not yield",
    edit("rivals.ts", " || !isOlder", ""),
  ],
  [
    "a recovered cluster yields",
    RIVALS,
    "a recovered cluster does not yield",
    edit(WATCH, "this.#store({ isFounder: false });", ";"),
  ],
  [
    "a woken or upgraded cluster yields",
    RIVALS,
    "without a record of a founding",
    edit(WATCH, "this.#stored.isFounder ? this.enteredAtMs : undefined", "options.clock.wallMs()"),
  ],
  [
    "a restored cluster yields",
    RIVALS,
    "once it has applied a restore",
    edit(WATCH, "state.membership.restores.last !== null", "false"),
  ],
  [
    "a former member stops the cluster",
    RIVALS,
    "only a current member",
    edit(WATCH, "isMember && clusterId", "clusterId"),
  ],
  [
    "a receiver accepts a caller without the join secret",
    SOCKETS,
    "the join secrets",
    edit("peer/connection/join-secret.ts", "done(isOptional);", "done(true);"),
  ],
  [
    "a receiver accepts another join secret",
    SOCKETS,
    "the join secrets",
    edit(
      "peer/connection/join-secret.ts",
      "done(common !== undefined || isOptional)",
      "done(true)",
    ),
  ],
  [
    "a caller trusts a receiver without the join secret",
    SOCKETS,
    "the join secrets",
    edit("peer/connection/join-secret.ts", "if (this.#isDone) return rest;", "return rest;"),
  ],
  [
    "a stop waits for a leader that an earlier check of the archive has asked",
    "test/simulation/managed/sleep.test.ts",
    "followers record their stop",
    edit("archive/writer/log-steps.ts", "state.stop !== null && !isWriter(options)", "false"),
  ],
  [
    "a follower that stops never waits for its leader",
    "src/archive/writer/leader-change.test.ts",
    "a stopping follower waits for a slow leader",
    edit("archive/writer/log-steps.ts", "if (this.#isFollowerStop) return source.catchUp();", ""),
  ],
];

export const managedMutants: readonly Incident[] = [
  ...MUTANTS.map(([name, focus, ...edits]) => ({ name, focus, edits })),
  ...SCRIPTED.map(([name, file, test, one]) => ({
    name,
    test: { file, name: test },
    edits: [one],
  })),
].map((mutant, at) => ({ number: at + 1, ...mutant }));
