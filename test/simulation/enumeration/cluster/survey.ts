/** What self-managed members learn about each other. A survey takes no time. */
import type { Identity, PeerState, Surveyed } from "../../../../src/self-managed/index.ts";
import { last, lists, votersOf } from "./log.ts";
import { followersOf, hasLeader } from "./raft.ts";
import { canReach, type Machine, runningPeers, type State } from "./state.ts";

export function identityOf(id: number, at = id % 10): Identity {
  return { id: BigInt(id), name: `m${at}`, peerUrls: [`u${at}`] };
}

export function foundersOf({ machines, founderCount }: State): Machine[] {
  return machines.slice(0, founderCount);
}

/** Returns the machines on which the members of a member's cluster should run. */
export function placesOf({ machines }: State, { disk }: Machine): Machine[] {
  return last(disk!.commit).members.map(({ at }) => machines[at]!);
}

/** Returns the members that contact a machine, because they miss a member there or have no founder. */
export function announcersOf(state: State, machine: Machine): Machine[] {
  const founders = foundersOf(state);
  return runningPeers(state, machine).filter((peer) => {
    const places = placesOf(state, peer);
    if (places.includes(machine)) return !followersOf(state, peer).includes(machine);
    return founders.includes(machine) && !places.some((place) => founders.includes(place));
  });
}

export function respond(state: State, machine: Machine, caller: Machine): PeerState {
  if (!canReach(state, caller, machine)) return { kind: "unknown", error: "timeout" };
  const { disk, newcomer } = machine;
  const name = `m${machine.at}`;
  if (disk === null) {
    const founders = newcomer!.founders.map((id) => identityOf(id));
    return {
      kind: machine.isFormer ? "former" : "empty",
      id: BigInt(newcomer!.id),
      name,
      founders,
    };
  }
  const callerId = (caller.disk ?? caller.newcomer!).id;
  const { members, removedIds } = last(disk.commit);
  const role = lists(disk.commit, callerId) ? (caller.disk ? "started" : "added") : "unknown";
  return {
    kind: "running",
    name,
    lastTerm: last(disk.log).term,
    lastIndex: last(disk.log).index,
    clusterId: BigInt(disk.clusterId),
    members: members.map(({ id, at }) => identityOf(id, at)),
    caller: removedIds.includes(callerId) ? "removed" : role,
    isVoter: votersOf(disk.log).includes(disk.id),
    hasLeader: hasLeader(state, machine),
    activity: "",
    enteredAtMs: disk.enteredAtMs,
  };
}

/** Queries the known machines, and the members that any of them names. */
export function survey(state: State, caller: Machine, known: readonly Machine[]): Surveyed {
  const peers = new Map<string, PeerState>();
  const visit = (machine: Machine): void => {
    if (machine === caller || peers.has(`u${machine.at}`)) return;
    const response = respond(state, machine, caller);
    peers.set(`u${machine.at}`, response);
    if (response.kind === "running") placesOf(state, machine).forEach(visit);
  };
  known.forEach(visit);
  return peers;
}
