/** An operator who follows docs/guides/recovery.md. From every state, that must lead to a healthy cluster. */
import { RECOVERY_REVISIONS_MIN } from "../../../../src/base/revision-rules.ts";
import { count, demand } from "../explore.ts";
import { chooseTimeline, current, find, hasAccess, promote } from "./archive.ts";
import { continueWith, isOutdated, latestEra } from "./checks.ts";
import { contains, EMPTY, hasWritesOf, last, lists, upTo, votersOf } from "./log.ts";
import { archiveLog, settle } from "./manage.ts";
import { commit, followersOf, isServing, leadersOf } from "./raft.ts";
import { recover } from "./recovery.ts";
import { enter, start } from "./start.ts";
import { isAlone, isRunning, type Machine, newDisk, newId, SIZE, type State } from "./state.ts";
import { placesOf } from "./survey.ts";

const STEPS_MAX = 8;

export function wipe(machine: Machine): void {
  const lostDisk = machine.disk ?? machine.lostDisk;
  Object.assign(machine, { disk: null, lostDisk, newcomer: null, isFormer: false, process: null });
}

export function startAll(state: State): void {
  for (const machine of state.machines) if (machine.process === null) start(state, machine);
}

/** Replaces a member of a manual cluster. A single member first archives that it grows. */
export function replaceMember(state: State, leader: Machine, machine: Machine): void {
  const wasAlone = isAlone(leader.disk!);
  if (wasAlone && hasAccess(state)) archiveLog(state, leader);
  if (!isRunning(leader) || (wasAlone && state.isUnreachable)) return;
  const others = last(leader.disk!.log).members.filter(({ at }) => at !== machine.at);
  // The first ID of each machine is that of its founder, even if the founder never ran.
  machine.idCount ||= 1;
  const id = newId(machine);
  Object.assign(machine, { disk: newDisk(id, leader.disk!.clusterId, EMPTY), process: {} });
  commit(state, leader, { members: [...others, { id, at: machine.at, isLearner: true }] });
  commit(state, leader, { members: [...others, { id, at: machine.at, isLearner: false }] });
  if (wasAlone && hasAccess(state)) archiveLog(state, leader);
}

/** A later cluster may serve beside the original only after a restore or a recovery, or once it has lost its founders. */
function checkMeetings(state: State): void {
  const leaders = leadersOf(state).filter(isServing);
  for (const leader of leaders) {
    for (const other of leaders) {
      const group = [other, ...followersOf(state, other)];
      if (other === leader || !placesOf(state, leader).some((place) => group.includes(place)))
        continue;
      const { log, clusterId } = other.disk!;
      const isChosen = last(log).isRestored || last(log).revision >= RECOVERY_REVISIONS_MIN;
      const founding = upTo(log, 1);
      const hasFounder = group.some(({ disk }) => lists(founding, disk!.id));
      const isOriginal = last(founding).term < last(upTo(leader.disk!.log, 1)).term;
      count("meeting: only reported");
      demand(
        isChosen || (clusterId !== leader.disk!.clusterId && (isOriginal || !hasFounder)),
        "two-clusters",
        `m${leader.at} and m${other.at} both serve after they have met`,
      );
    }
  }
}

/**
 * Returns whether the doctor would report two histories (docs/guides/recovery.md). That may happen only if the
 * operator has left members running that a recovery abandoned, because two leaders can then add the same applicant.
 */
function hasDiverged(state: State, leader: Machine, follower: Machine): boolean {
  const [kept, other] = [leader.disk!.log, follower.disk!.commit];
  if (contains(kept, other)) return false;
  count("operator: resolves two histories");
  const eras = [last(kept).era, last(other).era];
  demand(
    eras[0] !== eras[1] && Math.min(...eras) <= state.history.abandonedEra,
    "two-histories",
    `m${follower.at} has diverged from m${leader.at}`,
  );
  return true;
}

/** Completes a cluster that serves. Returns true if nothing is left to do. */
function complete(state: State, leader: Machine): boolean {
  const { log, own } = leader.disk!;
  if (last(log).era !== latestEra(state)) continueWith(state, log);
  const timeline = find(state, own?.timeline);
  if (timeline !== current(state)) {
    demand(
      state.history.abandonedEra > 0,
      "needless-promotion",
      `the cluster writes ${own?.timeline}`,
    );
    promote(state, timeline!);
  }
  const followers = followersOf(state, leader).filter((each) => !hasDiverged(state, leader, each));
  const missing = state.machines.filter(
    (machine) => machine !== leader && !followers.includes(machine),
  );
  for (const machine of missing) {
    const isWaiting = machine.disk === null && machine.process !== null;
    if (!isWaiting) wipe(machine);
    if (!state.isSelfManaged) replaceMember(state, leader, machine);
  }
  return missing.length === 0 && votersOf(log).length === SIZE;
}

/** Recovers the quorum on the survivor with the most recent log. Returns false if none has data of the cluster. */
function recoverQuorum(state: State): boolean {
  const termOf = ({ disk }: Machine) => last(disk!.log).term;
  const survivors = state.machines
    .filter(isRunning)
    .sort((one, other) => termOf(other) - termOf(one));
  const current = survivors.filter(({ disk }) => !isOutdated(state, disk!) && disk!.log !== EMPTY);
  const voters = votersOf(state.history.head);
  const voterCount = current.filter(
    ({ disk }) => voters.includes(disk!.id) && votersOf(disk!.log).join() === voters.join(),
  ).length;
  demand(
    2 * voterCount <= voters.length,
    "no-service",
    "a quorum has its data, but does not serve",
  );
  if (survivors.some((machine) => recover(state, machine))) return true;
  demand(current.length === 0, "needless-rejection", "no survivor accepts the recovery");
  return false;
}

/** Restores a cluster whose members are all lost. Returns true if nothing is left to do. */
function rebuild(state: State): boolean {
  const isEmpty = state.machines.every(({ disk, isFormer }) => disk === null && !isFormer);
  if (!isEmpty) {
    state.machines.forEach(wipe);
    return false;
  }
  if (state.timelines.length > 0 && chooseTimeline(state) === null) {
    demand(state.timelines.length > 1, "needless-rejection", "the only timeline is ambiguous");
    promote(state, state.timelines.toSorted((one, other) => other.era - one.era)[0]!);
    return false;
  }
  if (state.isSelfManaged) {
    demand(!state.history.isAsleep, "no-wake", "the cluster does not wake after a clean stop");
    enter(state, state.machines[0]!, { mayWakeAfterCrash: true });
    return false;
  }
  // A new cluster with another archive gets what `restore --from` chooses.
  const isComplete =
    state.timelines.length === 0 || hasWritesOf(chooseTimeline(state)!.log, current(state)!.log);
  demand(isComplete, "lost-archived-write", "a restore uses a copy");
  return true;
}

export function* followManual(state: State): Iterable<string> {
  Object.assign(state, { isolated: null, isUnreachable: false });
  for (let step = 0; step < STEPS_MAX; step++) {
    startAll(state);
    for (const machine of state.machines) machine.lostDisk = null;
    yield `started ${step}`;
    settle(state);
    yield `settled ${step}`;
    checkMeetings(state);
    const eraOf = ({ disk }: Machine) => last(disk!.log).era;
    const leaders = leadersOf(state).sort((one, other) => eraOf(other) - eraOf(one));
    const leader = leaders.find(isServing);
    const yielding = state.machines.filter(({ disk }) => disk?.yieldsTo !== undefined);
    if (yielding.length > 0) yielding.forEach(wipe);
    else if (leader === undefined) {
      if (!recoverQuorum(state) && rebuild(state)) return;
    } else if (complete(state, leader)) {
      commit(state, leader, { kind: "write", revisions: 1 });
      if (!state.hasArchive) return;
      archiveLog(state, leader);
      demand(
        current(state)!.log === leader.disk!.log,
        "stale-archive",
        "the last write is not archived",
      );
      return;
    }
  }
  demand(false, "no-progress", "the manual does not lead to a healthy cluster");
}
