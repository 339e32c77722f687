/** Carries out `recover-quorum`, as `leaderlessStep` and `planRecovery` decide. */
import { isTakenOver } from "../../../../src/archive/catalog/own-timeline.ts";
import { recoveryToken } from "../../../../src/archive/index.ts";
import { RECOVERY_REVISIONS_MIN } from "../../../../src/base/revision-rules.ts";
import { planRecovery } from "../../../../src/member/recovery/plan-recovery.ts";
import { count, demand } from "../explore.ts";
import {
  adopt,
  current,
  endOf,
  find,
  hasAccess,
  isLeftBehind,
  takeOver,
  timelineOfCluster,
  unseenRevisions,
  withoutRaises,
} from "./archive.ts";
import { beginEra, isOutdated } from "./checks.ts";
import { contains, EMPTY, hasWritesOf, last } from "./log.ts";
import { archiveLog, stepWithoutLeader } from "./manage.ts";
import { commit, hasLeader, isServing, leadersOf } from "./raft.ts";
import { restoreTimeline, start } from "./start.ts";
import {
  type Disk,
  type Machine,
  newId,
  runningPeers,
  type State,
  type Timeline,
} from "./state.ts";
import { placesOf } from "./survey.ts";

export interface Request {
  readonly allowsUnreachableArchive?: boolean;
  /** Whether clients write to the other members while the survivor watches the archive. */
  readonly isBusy?: boolean;
}

function viewOf(
  state: State,
  timeline: Timeline,
  { own, log, commit, hasJoined }: Disk,
  hasMoved: boolean,
) {
  const archived = withoutRaises(timeline.log);
  const isAhead = last(archived).index > last(commit).index;
  const isKnown = own?.timeline === timeline.name;
  return {
    kind: "timeline",
    timeline: timeline.name,
    relation: contains(log, archived) ? "contains" : isAhead ? "behind" : "diverged",
    isOwn: own === null ? hasJoined : isKnown,
    hasMoved,
    isAhead,
    isTakenOver: isKnown
      ? isTakenOver(own, endOf(timeline))
      : archived !== timeline.log || isLeftBehind(state, timeline, commit),
    successor: timeline.successor,
    revision: last(timeline.log).revision,
  };
}

function peersObject(state: State, machine: Machine): boolean {
  if (!state.isSelfManaged) {
    const places = placesOf(state, machine);
    return runningPeers(state, machine).some(
      (peer) => places.includes(peer) && hasLeader(state, peer),
    );
  }
  const step = stepWithoutLeader(state, machine);
  return step.kind !== "wait" || step.obstacle !== null;
}

/** Returns whether the member, which has no leader, has accepted the request. */
export function recover(state: State, machine: Machine, request: Request = {}): boolean {
  const disk = machine.disk!;
  const { allowsUnreachableArchive = false, isBusy = false } = request;
  const ownTimeline = () =>
    hasAccess(state) && !disk.isForkPending ? timelineOfCluster(state, disk) : undefined;
  const before = ownTimeline()?.log;
  for (const leader of isBusy ? leadersOf(state).filter(isServing) : []) {
    commit(state, leader, { kind: "write", revisions: 1 });
    archiveLog(state, leader);
  }
  const timeline = ownTimeline();
  const hasMoved = timeline?.log !== before;
  const absent =
    state.hasArchive && state.isUnreachable ? { kind: "unreachable", error: "" } : { kind: "none" };
  const archive = timeline === undefined ? absent : viewOf(state, timeline, disk, hasMoved);
  const isRefused = peersObject(state, machine) || disk.log === EMPTY;
  const plan = isRefused
    ? { kind: "refused by peers" }
    : planRecovery({ archive, allowsUnreachableArchive, hasWalDirectory: false });
  count(`recovery: ${plan.kind}`);
  if (plan.kind === "reject") {
    const isLive = find(state, disk.own?.timeline)?.successor === "";
    demand(hasMoved || state.isUnreachable || !isLive, "needless-rejection", plan.reason);
  }
  if (isRefused || plan.kind === "reject") return false;
  const isSpliced = plan.kind === "continue" && !contains(disk.log, timeline!.log);
  demand(!isSpliced, "stale-archive", "a replay would not arrive at the survivor's state");

  const peers = runningPeers(state, machine).filter(
    (peer) => placesOf(state, machine).includes(peer) && peer.disk!.clusterId === disk.clusterId,
  );
  const isAlive =
    peers.some((peer) => hasLeader(state, peer)) ||
    (hasMoved && !contains(disk.commit, timeline!.log));
  demand(!isAlive, "needless-recovery", "a quorum was seen at work");
  const holders = [machine, ...(state.isSelfManaged ? peers : [])].filter(
    ({ disk }) => !isOutdated(state, disk!),
  );
  const kept = holders.map(({ disk }) => disk!.log);
  const base = plan.kind === "restore" ? timeline!.log : disk.log;
  const production = current(state);
  // The operator has accepted the loss if the cluster was already separated from the current timeline.
  const isSeparated =
    disk.isForkPending ||
    (find(state, disk.own?.timeline)?.origin === "copy" &&
      !state.switches.includes(disk.own!.timeline));
  const isAccepted = isSeparated || (allowsUnreachableArchive && state.isUnreachable);
  demand(
    isAccepted || hasWritesOf(base, production?.log ?? EMPTY),
    "lost-archived-write",
    `the plan is ${plan.kind}`,
  );

  const archivedRevision = Math.max(0, ...state.timelines.map(({ log }) => last(log).revision));
  const unseen = timeline
    ? archivedRevision + unseenRevisions(state, timeline) - last(disk.commit).revision
    : 0;
  const revisions = Math.max(RECOVERY_REVISIONS_MIN, unseen);
  const fenced = plan.kind === "detach" ? undefined : timeline;
  const ids = last(disk.commit).members.map(({ id }) => id);
  const removedIds = ids.filter((id) => plan.kind === "restore" || id !== disk.id);
  const restoredId = plan.kind === "restore" ? BigInt(newId(machine)) : null;
  const token = recoveryToken(restoredId ?? `${state.term}`, removedIds.map(BigInt));
  if (fenced !== undefined) {
    fenced.stops = [];
    const revision = last(disk.commit).revision + revisions;
    state.announcedRevision = Math.max(state.announcedRevision, revision);
    takeOver(state, fenced, token, plan.kind === "continue");
  }
  if (plan.kind === "restore") {
    machine.disk = restoreTimeline(state, fenced!, Number(restoredId), machine.at, { kept });
  } else {
    const change = { members: [{ id: disk.id, at: machine.at, isLearner: false }], revisions };
    disk.log = disk.commit = beginEra(state, { base, change, timeline: fenced, kept });
    disk.isFounder = false;
  }
  if (fenced !== undefined) {
    adopt(machine.disk!, fenced);
    machine.disk!.own!.pendingToken = token;
  } else if (state.hasArchive) disk.isForkPending = true;
  start(state, machine, true);
  return true;
}
