/** What running members do by themselves: they change the membership, leave, or yield to another cluster. */
import {
  isSuperseded,
  leaderlessStep,
  mustYield,
  nextChange,
} from "../../../../src/self-managed/index.ts";
import { count, demand } from "../explore.ts";
import { follow, hasAccess, upload } from "./archive.ts";
import { last, lists, upTo } from "./log.ts";
import { commit, followersOf, hasLeader, isServing, leaderOf, leadersOf } from "./raft.ts";
import { enter, isReplaced, leave } from "./start.ts";
import { canReach, isRunning, type Machine, runningPeers, SIZE, type State } from "./state.ts";
import { announcersOf, foundersOf, identityOf, placesOf, respond, survey } from "./survey.ts";

const ROUNDS_MAX = 20;

/** Lets a self-managed leader make its next membership change. */
export function changeMembers(state: State, leader: Machine): void {
  const { id, log } = leader.disk!;
  const { members } = last(log);
  const healthy = [leader, ...followersOf(state, leader)].map(({ disk }) => disk!.id);
  const hasHad = (id: number) => lists(log, id) || last(log).removedIds.includes(id);
  // An applicant finds the leader if a founder or a contact names it.
  const isApplying = (machine: Machine) =>
    machine.newcomer !== null &&
    canReach(state, machine, leader) &&
    !hasHad(machine.newcomer.id) &&
    survey(state, machine, [...foundersOf(state), ...announcersOf(state, machine)]).has(
      `u${leader.at}`,
    );
  const change = nextChange({
    leader: BigInt(id),
    size: SIZE,
    founderCount: state.founderCount,
    members: members.map(({ id, at, isLearner }) => {
      const isHealthy = healthy.includes(id);
      return { ...identityOf(id, at), isLearner, isHealthy, isManaged: true, isCaughtUp: true };
    }),
    applicants: state.machines.filter(isApplying).map(({ newcomer }) => identityOf(newcomer!.id)),
  });
  if (!("member" in change)) return;
  count(`change: ${change.kind}`);
  const changed = Number(change.member.id);
  const hasData = state.machines.some(({ disk }) => disk?.id === changed);
  demand(change.kind !== "remove" || !hasData, "needless-removal", `${changed} has its data`);
  const others = members.filter(({ id }) => id !== changed);
  const member = { id: changed, at: changed % 10, isLearner: change.kind === "add-learner" };
  const next = change.kind === "remove" ? others : [...others, member];
  commit(state, leader, { members: next.sort((one, other) => one.id - other.id) });
}

export function stepWithoutLeader(state: State, machine: Machine) {
  const { clusterId, log, commit } = machine.disk!;
  const peers = survey(state, machine, [...foundersOf(state), ...placesOf(state, machine)]);
  return leaderlessStep(
    BigInt(clusterId),
    { lastTerm: last(log).term, lastIndex: last(log).index },
    last(commit).removedIds.map(BigInt),
    peers,
  );
}

function checkRival(state: State, machine: Machine, peer: Machine): void {
  const disk = machine.disk!;
  const foundedAtMs = disk.isFounder ? disk.enteredAtMs : undefined;
  const view = { self: identityOf(disk.id), clusterId: BigInt(disk.clusterId), foundedAtMs };
  if (!mustYield(view, respond(state, peer, machine)) || last(disk.commit).isRestored) return;
  count("rival: yields");
  const foundingOf = ({ disk }: Machine) => last(upTo(disk!.log, 1)).term;
  const isOriginal =
    foundingOf(peer) < foundingOf(machine) && placesOf(state, peer).includes(machine);
  demand(
    isOriginal && hasLeader(state, peer),
    "needless-stop",
    `m${machine.at} yields to m${peer.at}`,
  );
  for (const each of [machine, ...followersOf(state, machine)])
    each.disk!.yieldsTo ??= peer.disk!.clusterId;
}

/** Lets a member with data react to its peers. */
export function watchPeers(state: State, machine: Machine): void {
  const { id, clusterId, commit } = machine.disk!;
  const { removedIds } = last(commit);
  // A peer rejects the connection of a member that it has removed.
  let mustLeave =
    removedIds.includes(id) ||
    runningPeers(state, machine).some(
      ({ disk }) =>
        disk!.clusterId === clusterId &&
        lists(commit, disk!.id) &&
        last(disk!.commit).removedIds.includes(id),
    );
  if (state.isSelfManaged) {
    const hasHad = ({ disk }: Machine) => lists(commit, disk!.id) || removedIds.includes(disk!.id);
    const strangers = announcersOf(state, machine).filter((peer) => !hasHad(peer));
    for (const peer of runningPeers(state, machine)) {
      if (strangers.includes(peer) || announcersOf(state, peer).includes(machine))
        checkRival(state, machine, peer);
    }
    mustLeave ||= isSuperseded(
      BigInt(clusterId),
      removedIds.map(BigInt),
      survey(state, machine, strangers),
    );
    mustLeave ||= !hasLeader(state, machine) && stepWithoutLeader(state, machine).kind === "leave";
  }
  if (!mustLeave) return;
  count("watch: leaves");
  leave(state, machine);
}

export function archiveLog(state: State, leader: Machine): void {
  commit(state, leader);
  state.history.isAsleep = false;
  upload(state, leader);
}

function act(state: State, machine: Machine): void {
  if (machine.process !== null && machine.disk === null) enter(state, machine);
  if (isRunning(machine)) watchPeers(state, machine);
  if (!isRunning(machine)) return;
  const { disk, process } = machine;
  if (process!.isSuspended && hasAccess(state) && !isReplaced(state, disk!))
    delete process!.isSuspended;
  const leader = leaderOf(state, machine);
  if (leader !== machine) {
    if (leader !== undefined && hasAccess(state)) follow(state, disk!, false);
    return;
  }
  if (hasAccess(state)) archiveLog(state, machine);
  else commit(state, machine);
  if (state.isSelfManaged && leadersOf(state).includes(machine) && isServing(machine))
    changeMembers(state, machine);
}

/** Lets all members act until nothing changes any more. */
export function settle(state: State): void {
  let before = JSON.stringify(state);
  for (let round = 0; round < ROUNDS_MAX; round++) {
    for (const machine of state.machines) act(state, machine);
    const after = JSON.stringify(state);
    if (after === before) return;
    before = after;
  }
  demand(false, "no-progress", "the members never come to rest");
}
