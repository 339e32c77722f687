/**
 * Decides what a member without data does: join a running cluster, found one, restore one from the
 * archive, or wait.
 *
 * Founding takes two rounds. Each founder first records the IDs of all founders, and then surveys them
 * again until all have recorded the same. After a single round, a delayed founder could combine an old
 * response with the new ID of a founder that was wiped since, and found a second cluster with it.
 */
import { FORMER_MEMBER } from "../base/member-paths.ts";
import {
  byName,
  type Identity,
  isActiveOrUnknown,
  isSamePlace,
  manualRemovalOf,
  type Running,
  runningPeers,
  type Surveyed,
} from "./peer-state.ts";

export type Founder = Omit<Identity, "id">;

export type ArchiveState =
  /** There is no archive, or it has no timeline. */
  | { readonly kind: "empty" }
  /** It has this cluster. `isClean` means that no acknowledged write is missing. */
  | { readonly kind: "own"; readonly isClean: boolean }
  /** It is unreachable, or belongs to another cluster. */
  | { readonly kind: "unusable"; readonly error: string };

export interface Observation {
  readonly self: Identity;
  /** The founders in this member's settings. */
  readonly founders: readonly Founder[];
  /** The founding set that this member has recorded; empty if there is none. */
  readonly recorded: readonly Identity[];
  /** Whether this member has set the data of a cluster aside. */
  readonly isFormer: boolean;
  /** Whether its peer port has been open long enough for members with data to make contact. */
  readonly hasListened: boolean;
  readonly peers: Surveyed;
  /** Must be read before `peers`, and if it is empty, after `recorded` was written. Null if it was not read. */
  readonly archive: ArchiveState | null;
  readonly mayWakeAfterCrash: boolean;
  /** Whether the cluster is known to exist, so that an empty archive must be the wrong one. */
  readonly forbidsBootstrap?: boolean;
}

export type Step =
  | { readonly kind: "wait"; readonly reason: string }
  /** The ID cannot be used, so the member needs another one. */
  | { readonly kind: "renew-id" }
  | { readonly kind: "record"; readonly founders: readonly Identity[] }
  | { readonly kind: "found" }
  /** The cluster has added this member. */
  | { readonly kind: "join"; readonly cluster: Running }
  | { readonly kind: "wake" };

export function nextStep(observation: Observation): Step {
  const { self, recorded, peers } = observation;
  const afterSleep = stepAfterCleanStop(observation);
  if (afterSleep !== null) return afterSleep;
  const running = runningPeers(peers);
  const failures = failuresOf(peers);
  const detail = failures === "" ? "" : `; there is no response from ${failures}`;
  if (running.length > 0) return joinStep(self, running, detail);
  if (observation.isFormer) return wait(formerReason(self.name) + detail);
  if (!observation.founders.some(({ name }) => name === self.name)) {
    return wait(`a running member, because this member is not a founder${detail}`);
  }
  if (failures !== "") return wait(`a response from ${failures}`);
  const founders = emptyFounders(observation);
  if (typeof founders === "string") return wait(founders);
  if (!observation.hasListened) return wait("existing members, if there are any, to make contact");
  if (!isSameSet(founders, recorded)) return { kind: "record", founders };
  for (const peer of peers.values()) {
    const isFounder = peer.kind === "empty" && founders.some(({ id }) => id === peer.id);
    if (isFounder && !isSameSet(peer.founders, founders)) {
      return wait(`${peer.name} to agree on the founders in --initial-cluster`);
    }
  }
  return beginStep(observation, founders[0]!);
}

/**
 * After a clean stop the archive has every acknowledged write, so learners and files that were set aside have
 * nothing to add. Learners remain if the only voter is evicted during a wake. Returns null if this does not apply.
 */
function stepAfterCleanStop(observation: Observation): Step | null {
  const { self, founders, isFormer, peers, archive } = observation;
  if (archive?.kind !== "own" || !archive.isClean || isFormer) return null;
  if ([...peers.values()].some(isActiveOrUnknown)) return null;
  const first = founders.toSorted(byName)[0]!;
  if (first.name === self.name) return { kind: "wake" };
  const isEmpty = peers.get(first.peerUrls[0]!)?.kind === "empty";
  return isEmpty ? wait(`${first.name} to restore the archive`) : null;
}

/** `failures` is appended to the reason for a wait. */
function joinStep(self: Identity, running: readonly Running[], failures: string): Step {
  if (running.some(({ caller }) => caller === "started" || caller === "removed")) {
    return { kind: "renew-id" };
  }
  const cluster = running.find(({ caller }) => caller === "added");
  if (cluster !== undefined) return { kind: "join", cluster };
  if (!running.some(({ hasLeader }) => hasLeader)) {
    return wait(
      `the cluster to elect a leader; if it has lost its quorum, run: cairn ctl doctor${failures}`,
    );
  }
  const activity = running.find((peer) => peer.activity !== "")?.activity;
  // A leader without --self-managed reports no activity.
  if (activity === undefined && running.every(({ isSwitching }) => isSwitching)) {
    const old = running.flatMap(({ members }) => members).find((each) => isSamePlace(each, self));
    return wait(old ? manualRemovalOf(old) : "all members to run with --self-managed");
  }
  const reason = "the leader to add this member";
  if (activity !== undefined) return wait(`${reason}; the cluster is ${activity}${failures}`);
  // The peer that failed may be the leader, which then does not know of this member.
  const advice =
    "; if the cluster is already at its configured size, run: cairn ctl cluster resize N";
  return wait(reason + (failures || advice));
}

/** Lists all peers that failed, so that one that is down does not hide one that rejects this member. */
function failuresOf(peers: Surveyed): string {
  return [...peers]
    .flatMap(([place, peer]) => (peer.kind === "unknown" ? `${place} (${peer.error})` : []))
    .join(", ");
}

/** Returns the founders with their IDs if all peers are empty, or else what to wait for. */
function emptyFounders({ self, founders, peers }: Observation): Identity[] | string {
  for (const peer of peers.values()) {
    if (peer.kind === "former") return formerReason(peer.name);
  }
  const found: Identity[] = [];
  for (const founder of founders.toSorted(byName)) {
    const url = founder.peerUrls[0]!;
    const peer = founder.name === self.name ? { ...self, kind: "empty" } : peers.get(url);
    if (
      peer === undefined ||
      !("id" in peer) ||
      peer.id === undefined ||
      peer.name !== founder.name
    ) {
      return `${founder.name} to respond at ${url}`;
    }
    found.push({ ...founder, id: peer.id });
  }
  return found;
}

function beginStep(observation: Observation, first: Identity): Step {
  const { self, archive, mayWakeAfterCrash, forbidsBootstrap } = observation;
  if (archive === null) return wait("the archive");
  if (archive.kind === "empty") {
    if (!forbidsBootstrap) return { kind: "found" };
    return wait("a member or an archive with the data, because --forbid-bootstrap is set");
  }
  if (archive.kind === "unusable") return wait(`the archive (${archive.error})`);
  if (mayWakeAfterCrash) {
    return first.id === self.id ? { kind: "wake" } : wait(`${first.name} to restore the archive`);
  }
  return wait(
    "a member with data, because the archive has no record of a clean stop; to continue without " +
      `the writes that were not archived, start ${first.name} with --wake-after-crash`,
  );
}

function formerReason(name: string): string {
  return (
    `a running member, because ${name} has belonged to a cluster; ` +
    `if no member has data any more, delete ${FORMER_MEMBER} in ` +
    `the data directory of ${name} and restart that member`
  );
}

function isSameSet(one: readonly Identity[], other: readonly Identity[]): boolean {
  const textOf = (set: readonly Identity[]): string =>
    set.map(({ id, name, peerUrls }) => `${id} ${name} ${peerUrls.join()}`).join("\n");
  return textOf(one) === textOf(other);
}

function wait(reason: string): Step {
  return { kind: "wait", reason };
}
