/** Raft without messages. A member leads whenever it could win an election, and commits in one step. */
import { checkAcknowledgement, checkCommit } from "./checks.ts";
import { append, type Change, contains, EMPTY, last, lists, votersOf } from "./log.ts";
import { canReach, isRunning, type Machine, type State } from "./state.ts";

/** Returns whether a peer accepts the messages of a member. */
function accepts(state: State, peer: Machine, machine: Machine): boolean {
  const { id, clusterId, log } = machine.disk!;
  const { disk } = peer;
  return (
    disk !== null &&
    disk.id !== id &&
    disk.clusterId === clusterId &&
    canReach(state, machine, peer) &&
    lists(log, disk.id) &&
    !last(disk.commit).removedIds.includes(id)
  );
}

export function followersOf(state: State, machine: Machine): Machine[] {
  return state.machines.filter((peer) => accepts(state, peer, machine));
}

function canWin(state: State, machine: Machine): boolean {
  if (!isRunning(machine) || machine.process!.isSuspended) return false;
  const { id, log } = machine.disk!;
  const voters = votersOf(log);
  if (!voters.includes(id)) return false;
  let votes = 1;
  for (const peer of state.machines) {
    if (!accepts(state, peer, machine)) continue;
    if (voters.includes(peer.disk!.id) && last(peer.disk!.log).term <= last(log).term) votes++;
  }
  return 2 * votes > voters.length;
}

export function leadersOf(state: State): Machine[] {
  const candidates = state.machines.filter((machine) => canWin(state, machine));
  const rankOf = ({ disk }: Machine) =>
    2 * last(disk!.log).term + Number(disk!.commit === disk!.log);
  const leaders: Machine[] = [];
  for (const candidate of candidates.sort((one, other) => rankOf(other) - rankOf(one))) {
    // A new member follows the leader that reaches it first.
    const isInGroup = (each: Machine) =>
      each === candidate || (accepts(state, each, candidate) && each.disk!.log !== EMPTY);
    const isTaken = (leader: Machine) =>
      state.machines.some((each) => accepts(state, each, leader) && isInGroup(each));
    if (!leaders.some(isTaken)) leaders.push(candidate);
  }
  return leaders;
}

export function leaderOf(state: State, machine: Machine): Machine | undefined {
  return leadersOf(state).find((leader) => leader === machine || accepts(state, machine, leader));
}

export function hasLeader(state: State, machine: Machine): boolean {
  const { id, log } = machine.disk!;
  return votersOf(log).includes(id) && leaderOf(state, machine) !== undefined;
}

/** A member that has woken its cluster serves only after its next takeover. */
export function isServing({ disk }: Machine): boolean {
  return disk!.yieldsTo === undefined && !disk!.own?.needsArchive;
}

/** Appends an entry that no follower has received yet. */
export function propose(state: State, leader: Machine, change: Change): void {
  leader.disk!.log = append(leader.disk!.log, ++state.term, change);
  leader.process!.ledTerm = state.term;
}

/** Commits a change, or else only the leader's log. Followers learn that a write is committed only later. */
export function commit(state: State, leader: Machine, change?: Change): void {
  const disk = leader.disk!;
  const followers = followersOf(state, leader);
  const before = disk.log;
  if (change !== undefined || disk.commit !== before) propose(state, leader, change ?? {});
  disk.commit = disk.log;
  checkCommit(state, disk.log);
  if (change?.kind !== undefined) checkAcknowledgement(state, disk.log);
  for (const follower of followers) {
    // A member rejects a leader whose history has split from its own.
    if (!contains(disk.log, follower.disk!.commit)) continue;
    Object.assign(follower.disk!, { log: disk.log, commit: change?.kind ? before : disk.log });
    delete follower.process!.isSuspended;
  }
}
