/** Raft without messages. A member leads whenever it could win an election, and commits in one step. */
import { checkAcknowledgement, checkCommit } from "./checks.ts";
import { append, type Change, contains, EMPTY, last, lists, votersOf } from "./log.ts";
import { isRunning, type Machine, runningPeers, type State } from "./state.ts";

/** Returns the peers that accept the messages of a member. */
export function followersOf(state: State, machine: Machine): Machine[] {
  const { id, clusterId, log } = machine.disk!;
  return runningPeers(state, machine).filter(
    ({ disk }) =>
      disk!.clusterId === clusterId &&
      disk!.id !== id &&
      lists(log, disk!.id) &&
      !last(disk!.commit).removedIds.includes(id),
  );
}

function canWin(state: State, machine: Machine): boolean {
  if (!isRunning(machine) || machine.process!.isSuspended) return false;
  const { id, log } = machine.disk!;
  const voters = votersOf(log);
  const votes = followersOf(state, machine).filter(
    ({ disk }) => voters.includes(disk!.id) && last(disk!.log).term <= last(log).term,
  );
  return voters.includes(id) && 2 * (votes.length + 1) > voters.length;
}

export function leadersOf(state: State): Machine[] {
  const candidates = state.machines.filter((machine) => canWin(state, machine));
  const rankOf = ({ disk }: Machine) =>
    2 * last(disk!.log).term + Number(disk!.commit === disk!.log);
  const leaders: Machine[] = [];
  for (const candidate of candidates.sort((one, other) => rankOf(other) - rankOf(one))) {
    // A new member follows the leader that reaches it first.
    const group = [
      candidate,
      ...followersOf(state, candidate).filter(({ disk }) => disk!.log !== EMPTY),
    ];
    const isTaken = (leader: Machine) =>
      followersOf(state, leader).some((each) => group.includes(each));
    if (!leaders.some(isTaken)) leaders.push(candidate);
  }
  return leaders;
}

export function leaderOf(state: State, machine: Machine): Machine | undefined {
  return leadersOf(state).find(
    (leader) => leader === machine || followersOf(state, leader).includes(machine),
  );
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
