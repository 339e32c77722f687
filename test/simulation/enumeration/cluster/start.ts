/** Starts and stops a member. `planStart` decides, and with it `nextStep`; `isCleanStop` judges the stop records. */
import { continuedTimeline, isTakenOver } from "../../../../src/archive/catalog/own-timeline.ts";
import { clusterOf } from "../../../../src/archive/format/names.ts";
import { epochToWake, wakeToken } from "../../../../src/archive/index.ts";
import { planStart } from "../../../../src/member/data/plan-start.ts";
import { isCleanStop, type Step } from "../../../../src/self-managed/index.ts";
import { count, demand } from "../explore.ts";
import {
  adopt,
  catalogOf,
  chooseTimeline,
  current,
  endOf,
  find,
  follow,
  hasAccess,
  takeOver,
  upload,
} from "./archive.ts";
import { beginEra, continueWith, isOutdated, latestEra, type NewEra } from "./checks.ts";
import { contains, EMPTY, hasWritesOf, type Log, last, upTo, votersOf } from "./log.ts";
import { commit, followersOf, hasLeader, leadersOf } from "./raft.ts";
import {
  ARCHIVE_URL,
  canReach,
  type Disk,
  type Machine,
  newDisk,
  newId,
  runningPeers,
  type State,
  type Timeline,
} from "./state.ts";
import { announcersOf, foundersOf, identityOf, survey } from "./survey.ts";

const MANUAL_CLUSTER_ID = 1;
const ROUNDS_MAX = 10;

class Outage extends Error {}

function compare(state: State, { own, log, isForkPending }: Disk) {
  if (own === null || isForkPending || (state.isUnreachable && !own.needsArchive)) return null;
  if (state.isUnreachable) throw new Outage();
  const timeline = find(state, own.timeline)!;
  if (timeline.successor !== "") return { kind: "promoted", description: "" };
  if (isTakenOver(own, endOf(timeline))) return { kind: "taken-over", agreedIndex: 0 };
  return contains(log, timeline.log) ? { kind: "contained" } : { kind: "ahead", agreedIndex: 0 };
}

function inspect(state: State, disk: Disk, fact: string) {
  if (fact === "comparison") return compare(state, disk);
  if (fact === "database") {
    const { index, members, removedIds } = last(disk.commit);
    return {
      appliedIndex: index,
      memberCount: members.length,
      removedIds: removedIds.map(BigInt),
      mayHaveGrown: state.isSelfManaged && members.length === 0,
    };
  }
  if (state.isUnreachable) throw new Outage();
  return catalogOf(state).names;
}

/** Withdraws the stop record of a member, and describes a wake since then. */
function resume(state: State, disk: Disk): string | null {
  if (state.isUnreachable) throw new Outage();
  const timeline = find(state, disk.own!.timeline)!;
  timeline.stops = timeline.stops.filter(({ id }) => id !== disk.id);
  const later = timeline.tokens.slice(disk.own!.epoch);
  if (later.some((token) => token.startsWith("wake"))) return "the cluster was woken";
  delete disk.hasStopRecord;
  return null;
}

/** Follows the plan up to its first action that ends the start. */
function decide(state: State, machine: Machine, isForced: boolean) {
  const { disk } = machine;
  const [peer] = runningPeers(state, machine);
  const runningClusterId = peer ? BigInt(peer.disk!.clusterId) : null;
  const { isSelfManaged, founderCount } = state;
  const facts = {
    archiveUrl: state.hasArchive ? ARCHIVE_URL : null,
    isSelfManaged,
    isForced,
    allowsTakeover: true,
    mayChangeArchive: true,
    hasLog: disk !== null,
    epoch: disk?.own ?? null,
    stopRecord: disk?.hasStopRecord ? "record" : null,
    founding: disk
      ? null
      : { clusterId: BigInt(MANUAL_CLUSTER_ID), founderCount, runningClusterId },
  };
  try {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const plan = planStart(facts);
      if (plan.kind === "inspect" && plan.fact !== "peers")
        facts[plan.fact] = inspect(state, disk!, plan.fact);
      else if (plan.kind === "resume") facts.laterWake = resume(state, disk!);
      else if (plan.kind !== "restore" || "archivedIds" in facts) return plan;
      else
        facts.archivedIds = last(find(state, plan.timeline)!.log).members.map(({ id }) =>
          BigInt(id),
        );
    }
  } catch (error) {
    if (error instanceof Outage) return { kind: "outage", reason: "" };
    throw error;
  }
  throw new Error("the plan does not end");
}

export function start(state: State, machine: Machine, isForced = false): void {
  const { disk } = machine;
  machine.process = {};
  if (disk !== null) state.history.isAsleep = false;
  const plan = decide(state, machine, isForced);
  count(`start: ${plan.kind === "inspect" ? "survey" : plan.kind}`);
  const actsAlone = plan.kind === "restore" || plan.kind === "fork";
  demand(!actsAlone || !state.isSelfManaged, "two-clusters", "a member goes on without a survey");
  if (plan.kind === "inspect") enter(state, machine, { hasListened: false });
  else if (plan.kind === "set-aside") leave(state, machine);
  else if (plan.kind === "join") foundManually(state, machine);
  else if (plan.kind === "restore") takeOverAlone(state, machine, find(state, plan.timeline)!);
  else if (plan.kind === "fork") disk!.isForkPending = true;
  else if (plan.kind !== "restart") {
    demand(
      plan.kind === "outage" || mayBeRejected(state, machine),
      "needless-rejection",
      plan.reason,
    );
    machine.process = null;
  } else if (state.isSelfManaged && !isForced && hasAccess(state) && isReplaced(state, disk!)) {
    count("start: without campaigns");
    machine.process.isSuspended = true;
  }
}

/** A founder may be late, and a self-managed member rejoins unless it was fenced or another timeline was promoted. */
function mayBeRejected(state: State, machine: Machine): boolean {
  const { disk, idCount } = machine;
  if (disk === null) {
    return idCount > 0 || (state.timelines.length > 0 && runningPeers(state, machine).length === 0);
  }
  const isFinal = disk.own?.takenOver !== undefined || find(state, disk.own?.timeline)?.successor;
  return isOutdated(state, disk) && (!state.isSelfManaged || Boolean(isFinal));
}

/** Returns whether a recovery or a promotion has replaced a member's timeline, as `findArchiveConflict` does. */
export function isReplaced(state: State, { own }: Disk): boolean {
  if (own === null) return false;
  const { tokens, successor } = find(state, own.timeline)!;
  const recovery = tokens.slice(own.epoch).findLast((token) => token.startsWith("recovery"));
  return (recovery !== undefined && recovery !== own.pendingToken) || successor !== "";
}

/**
 * The survivors of two recoveries have removed each other, and check their peers at the same time. So one may give way
 * only to a peer that could not give way to it in turn.
 */
function checkRemoval(state: State, machine: Machine): void {
  if (isOutdated(state, machine.disk!)) return;
  const hasRemoved = (one: Machine, other: Machine) =>
    last(one.disk!.commit).removedIds.includes(other.disk!.id);
  const remains = (peer: Machine) =>
    !hasRemoved(machine, peer) || (hasLeader(state, peer) && !hasLeader(state, machine));
  const successor = runningPeers(state, machine).find(
    (peer) => hasRemoved(peer, machine) && remains(peer),
  );
  demand(successor !== undefined, "needless-removal", `m${machine.at} leaves its cluster`);
  count("watch: gives way to an earlier recovery");
  continueWith(state, successor!.disk!.commit);
}

/** Sets the data of a self-managed member aside. Any other member exits. */
export function leave(state: State, machine: Machine): void {
  checkRemoval(state, machine);
  if (state.isSelfManaged) Object.assign(machine, { disk: null, isFormer: true });
  machine.process = null;
  if (state.isSelfManaged) start(state, machine);
}

function foundingLog(state: State, ids: readonly number[]): Log {
  const members = ids.map((id) => ({ id, at: id % 10, isLearner: false }));
  return beginEra(state, { base: EMPTY, change: { members }, kept: [] });
}

/** The manual forbids that a member returns under its old ID, and a running peer rejects it. */
function foundManually(state: State, machine: Machine): void {
  const hasPeer = runningPeers(state, machine).length > 0;
  demand(hasPeer || state.timelines.length === 0, "lost-archived-write", "an empty cluster starts");
  if (machine.idCount > 0) {
    machine.process = null;
    return;
  }
  const { head } = state.history;
  const log = head === EMPTY ? foundingLog(state, [10, 11, 12]) : upTo(head, 1);
  machine.disk = newDisk(newId(machine), MANUAL_CLUSTER_ID, log);
}

/** Continues a timeline with one voter, and returns the disk of that voter. */
export function restoreTimeline(
  state: State,
  timeline: Timeline,
  id: number,
  at: number,
  era: Pick<NewEra, "kept" | "isClean">,
): Disk {
  const change = { members: [{ id, at, isLearner: false }] };
  const log = beginEra(state, { ...era, base: timeline.log, change, timeline });
  const disk = newDisk(id, Number(clusterOf(timeline.name)), log);
  adopt(disk, timeline);
  disk.hasJoined = false;
  return disk;
}

/** A single member takes its cluster back from another instance. */
function takeOverAlone(state: State, machine: Machine, timeline: Timeline): void {
  const { members } = last(timeline.log);
  demand(members.length === 1, "two-clusters", "a single member takes a larger cluster over");
  takeOver(state, timeline, "", false);
  machine.disk = restoreTimeline(state, timeline, members[0]!.id, machine.at, { kept: [] });
  machine.process!.isOwner = true;
}

function inspectForWake(state: State) {
  if (state.hasArchive && state.isUnreachable) return { kind: "unusable", error: "outage" };
  if (state.timelines.length === 0) return { kind: "empty" };
  if (chooseTimeline(state) === null) return { kind: "unusable", error: "ambiguous" };
  const name = continuedTimeline(catalogOf(state), clusterOf(state.switches[0]!), {
    address: ARCHIVE_URL,
  });
  const timeline = find(state, name!)!;
  const epoch = epochToWake(endOf(timeline));
  const records = timeline.stops
    .filter((record) => record.epoch === epoch)
    .map((record) => ({ ...record, memberId: record.id }));
  return { kind: "own", isClean: isCleanStop(records, last(timeline.log).index), timeline, epoch };
}

/** Lets a self-managed member without data survey its peers, and take one step. */
export function enter(
  state: State,
  machine: Machine,
  { hasListened = true, mayWakeAfterCrash = false } = {},
): void {
  machine.newcomer ??= { id: newId(machine), founders: [] };
  const { id, founders } = machine.newcomer;
  const contacts = hasListened ? announcersOf(state, machine) : [];
  const archive = inspectForWake(state);
  const observation = {
    self: identityOf(id),
    founders: foundersOf(state).map(({ at }) => identityOf(at)),
    recorded: founders.map((each) => identityOf(each)),
    isFormer: machine.isFormer,
    hasListened,
    peers: survey(state, machine, [...foundersOf(state), ...contacts]),
    archive,
    mayWakeAfterCrash,
  };
  const step: Step = planStart({
    isSelfManaged: true,
    isForced: false,
    hasLog: false,
    observation,
  }).step;
  count(`step: ${step.kind}`);
  if (step.kind === "renew-id") machine.newcomer = { id: newId(machine), founders: [] };
  if (step.kind === "record") machine.newcomer.founders = step.founders.map(({ id }) => Number(id));
  if (step.kind === "found") found(state, machine);
  if (step.kind === "join") join(state, machine, Number(step.cluster.clusterId));
  if (step.kind === "wake") wake(state, machine, archive, mayWakeAfterCrash);
  if (machine.disk !== null) machine.newcomer = null;
}

/** The manual's condition for a founding, and for a wake after a crash. */
function demandNoData(state: State, machine: Machine): void {
  const known = [...foundersOf(state), ...announcersOf(state, machine)];
  const isEmpty = (peer: Machine) => canReach(state, machine, peer) && !peer.disk && !peer.isFormer;
  demand(
    known.every(isEmpty) && known.includes(machine),
    "two-clusters",
    "a known member may have data",
  );
}

const clusterIdOf = (founders: readonly number[]) => Number(founders.join(""));

function found(state: State, machine: Machine): void {
  const { id, founders } = machine.newcomer!;
  demandNoData(state, machine);
  const isEmpty = !state.hasArchive || (hasAccess(state) && state.timelines.length === 0);
  demand(isEmpty, "lost-archived-write", "an empty cluster is founded");
  machine.disk = newDisk(id, clusterIdOf(founders), foundingLog(state, founders));
  Object.assign(machine.disk, { enteredAtMs: state.term, isFounder: true });
}

/** A founder that is late begins with the founding log. */
function join(state: State, machine: Machine, clusterId: number): void {
  const { id, founders } = machine.newcomer!;
  const isFounder = clusterIdOf(founders) === clusterId;
  const peer = runningPeers(state, machine).find(
    ({ disk }) => disk!.clusterId === clusterId && disk!.log !== EMPTY,
  )!;
  machine.disk = newDisk(id, clusterId, isFounder ? upTo(peer.disk!.log, 1) : EMPTY);
  Object.assign(machine.disk, { enteredAtMs: ++state.term, isFounder });
}

function wake(
  state: State,
  machine: Machine,
  { timeline, epoch, isClean },
  isAccepted: boolean,
): void {
  count(`wake: after a ${isClean ? "clean stop" : "crash"}`);
  demand(isClean || isAccepted, "crash-passes-for-clean-stop", "nobody has accepted a loss");
  if (!isClean) demandNoData(state, machine);
  const mayVote = (peer: Machine) =>
    !canReach(state, machine, peer) ||
    (peer.disk && votersOf(peer.disk.log).includes(peer.disk.id));
  demand(!foundersOf(state).some(mayVote), "two-clusters", "a voter may run during a wake");
  demand(hasWritesOf(timeline.log, current(state)!.log), "lost-archived-write", "a copy is woken");
  // The manual warns that the archive knows nothing of a recovery until the survivor has reached it.
  const isKnown = state.timelines.some(({ era }) => era === latestEra(state));
  const kept = isClean && isKnown ? [state.history.acknowledged] : [];
  const id = newId(machine);
  takeOver(state, timeline, wakeToken(BigInt(id), epoch), isClean);
  machine.disk = restoreTimeline(state, timeline, id, machine.at, {
    kept,
    isClean: isClean && isKnown,
  });
  machine.disk.own!.needsArchive = true;
}

/** Stops a member as SIGTERM does. */
export function stop(state: State, machine: Machine): void {
  const disk = machine.disk!;
  const leads = leadersOf(state).includes(machine);
  if (leads) commit(state, machine);
  const voters = votersOf(disk.commit);
  const remaining = followersOf(state, machine).filter(({ disk }) => voters.includes(disk!.id));
  const isLast = voters.includes(disk.id) && 2 * remaining.length <= voters.length;
  const { ledTerm = 0 } = machine.process!;
  const timeline = !hasAccess(state)
    ? undefined
    : leads
      ? upload(state, machine)
      : follow(state, disk, true);
  machine.process = null;
  if (!state.isSelfManaged || !isLast || !timeline) return;
  const uncommittedTerms: number[] = [];
  for (let log = disk.log; log !== disk.commit; log = last(log).parent)
    uncommittedTerms.push(last(log).term);
  const [commitIndex, lastIndex] = [last(disk.commit).index, last(disk.log).index];
  timeline.stops.push({
    id: disk.id,
    epoch: disk.own!.epoch,
    voters,
    commit: commitIndex,
    lastIndex,
    uncommittedTerms,
    ledTerm,
  });
  disk.hasStopRecord = true;
}
