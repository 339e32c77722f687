/**
 * Decides which membership change the leader proposes next. The cluster keeps the first `size` names
 * among its members and the processes that apply to join.
 */
import { majorityOf } from "../base/majority.ts";
import { byName, type Identity, isSamePlace, manualRemovalOf } from "./peer-state.ts";

export interface ManagedMember extends Identity {
  readonly isLearner: boolean;
  /** Whether it has just responded to the leader, and is not stopping. */
  readonly isHealthy: boolean;
  /** Whether it has just responded that it runs with --self-managed. */
  readonly isManaged: boolean;
  readonly isCaughtUp: boolean;
}

export interface LeaderView {
  readonly leader: bigint;
  /** Wanted number of voters; null until the cluster manages itself. */
  readonly size: number | null;
  /** Number of members in the --initial-cluster of the leader. */
  readonly founderCount: number;
  readonly members: readonly ManagedMember[];
  /** Processes without data that have recently applied. Their IDs are new to the cluster. */
  readonly applicants: readonly Identity[];
}

type Action =
  | { readonly kind: "settled" | "wait" }
  | { readonly kind: "set-size"; readonly size: number }
  | { readonly kind: "add-learner" | "promote" | "remove" | "transfer"; readonly member: Identity };

/** `activity` tells an operator what the cluster is doing or waiting for. It is empty once it has settled. */
export type Change = Action & { readonly activity: string };

export function nextChange(view: LeaderView): Change {
  const { size, members, applicants } = view;
  if (size === null) return beginManaging(view);
  const newcomers = applicants.filter((each) => !members.some((old) => isSamePlace(old, each)));
  const wanted = new Set([...members, ...newcomers].sort(byName).slice(0, size));
  const kept = members.filter((member) => wanted.has(member)).sort(byName);
  const surplus = members.filter((member) => !wanted.has(member));
  const changes = [
    ...kept.flatMap((member) => replacement(view, member) ?? []),
    ...newcomers.filter((each) => wanted.has(each)).map(addition),
    ...kept.filter(({ isLearner }) => isLearner).map((member) => promotion(view, member)),
    ...surplus.sort(byRemovalOrder).map((member) => removal(view, member, kept)),
  ];
  const next = changes.find(({ kind }) => kind !== "wait") ?? changes[0];
  if (next !== undefined) return next;
  if (members.length < size) {
    return wait(`more members to start (${members.length} of ${size} have joined)`);
  }
  return { kind: "settled", activity: "" };
}

/** Members that an operator still manages must not be replaced or removed. */
function beginManaging({ members, applicants, founderCount }: LeaderView): Change {
  const lost = members.find(
    (member) => !member.isHealthy && applicants.some((each) => isSamePlace(member, each)),
  );
  if (lost !== undefined) return wait(manualRemovalOf(lost));
  const others = members.filter(({ isManaged }) => !isManaged);
  if (others.length > 0) return wait(`${others.map(nameOf).join(", ")} to run with --self-managed`);
  // A member that was removed during the switch must not take the place of another one when it returns.
  const size = Math.max(members.length, founderCount);
  return { kind: "set-size", size, activity: `recording the cluster size of ${size}` };
}

/** The old member goes first, because its successor needs its URL. */
function replacement(view: LeaderView, member: ManagedMember): Change | null {
  if (!view.applicants.some((applicant) => isSamePlace(member, applicant))) return null;
  const name = nameOf(member);
  if (member.isHealthy) return wait(`${name} to stop, because another process has its name or URL`);
  if (!keepsQuorum(votersWithout(view, member)))
    return wait(`enough healthy voters to replace ${name}`);
  return { kind: "remove", member, activity: `replacing ${name}, which has lost its data` };
}

function addition(member: Identity): Change {
  return { kind: "add-learner", member, activity: `adding ${member.name} as a learner` };
}

function promotion(view: LeaderView, member: ManagedMember): Change {
  const name = nameOf(member);
  if (!member.isHealthy) return wait(`the learner ${name} to respond`);
  if (!member.isCaughtUp) return wait(`the learner ${name} to catch up`);
  if (!keepsQuorum([...votersWithout(view, member), member])) {
    return wait(`enough healthy voters to promote ${name}`);
  }
  return { kind: "promote", member, activity: `promoting ${name}` };
}

function removal(view: LeaderView, member: ManagedMember, kept: readonly ManagedMember[]): Change {
  const name = nameOf(member);
  const rest = votersWithout(view, member);
  if (!member.isLearner && rest.length < view.size!)
    return wait(`another voter to take the place of ${name}`);
  if (!keepsQuorum(rest)) return wait(`enough healthy voters to remove ${name}`);
  if (member.id !== view.leader) return { kind: "remove", member, activity: `removing ${name}` };
  // A transfer blocks writes until its target has the whole log.
  const successor = kept.find((each) => !each.isLearner && each.isHealthy && each.isCaughtUp);
  if (successor === undefined) return wait(`a healthy voter to take leadership from ${name}`);
  const activity = `moving leadership to ${nameOf(successor)}`;
  return { kind: "transfer", member: successor, activity };
}

/** Members that are down go first, because removing them makes the quorum safer. */
function byRemovalOrder(one: ManagedMember, other: ManagedMember): number {
  return Number(one.isHealthy) - Number(other.isHealthy) || byName(other, one);
}

function votersWithout({ members }: LeaderView, member: ManagedMember): ManagedMember[] {
  return members.filter((each) => each !== member && !each.isLearner);
}

function keepsQuorum(voters: readonly ManagedMember[]): boolean {
  return voters.filter(({ isHealthy }) => isHealthy).length >= majorityOf(voters.length);
}

function nameOf({ id, name }: Identity): string {
  return name || id.toString(16);
}

function wait(what: string): Change {
  return { kind: "wait", activity: `waiting for ${what}` };
}
