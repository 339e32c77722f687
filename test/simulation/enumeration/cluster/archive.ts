/** The archive as a list of timelines. Uploads follow `TimelineWriter`, and the catalog's functions choose. */
import { locate } from "../../../../src/archive/catalog/locate-moment.ts";
import {
  clusterTimelines,
  isOwnTimeline,
  isTakenOver,
  successionRivals,
} from "../../../../src/archive/catalog/own-timeline.ts";
import { findContest, judgeContest } from "../../../../src/archive/catalog/unpromoted.ts";
import { nextTimeline, ofCluster } from "../../../../src/archive/format/names.ts";
import { ArchiveProblem } from "../../../../src/archive/index.ts";
import { isRestoredBy, removedBy } from "../../../../src/archive/writer/sleep.ts";
import { RESTORE_MARGIN_REVISIONS } from "../../../../src/base/revision-rules.ts";
import { count, demand } from "../explore.ts";
import { checkAppend } from "./checks.ts";
import { append, contains, EMPTY, hasWritesOf, type Log, last, lists, upTo } from "./log.ts";
import { type Disk, isAlone, type Machine, type State, type Timeline } from "./state.ts";

const UNSEEN_REVISIONS = 1_000_000;
const LATEST = { kind: "newest" } as const;

export const find = (state: State, name?: string) =>
  state.timelines.find((each) => each.name === name);
export const current = (state: State) => find(state, state.switches[0]);

export function hasAccess({ hasArchive, isUnreachable }: State): boolean {
  return hasArchive && !isUnreachable;
}

export function catalogOf({ timelines, switches }: State) {
  const factsOf = ({ name, origin, log }: Timeline) => {
    const mark = { wallMs: 0, revision: last(log).revision };
    const moments = { oldest: mark, newest: mark };
    return { timeline: name, origin, parent: "", begun: { origin }, moments, isReadable: true };
  };
  return {
    names: timelines.map(({ name }) => name).sort(),
    switches: switches.map((timeline, at) => ({
      timeline,
      number: switches.length - at,
      wallMs: 0,
    })),
    timelines: new Map(timelines.map((each) => [each.name, factsOf(each)])),
  };
}

export function endOf({ tokens }: Timeline) {
  return { epoch: tokens.length, takeover: { token: tokens.at(-1) } };
}

/** Returns the timeline that a restore uses, or null if the operator must choose one. */
export function chooseTimeline(state: State): Timeline | null {
  const catalog = catalogOf(state);
  const located = locate(catalog, LATEST);
  const chosen = find(state, located.timelines[0])!;
  const contest = findContest(catalog, located, LATEST)!;
  const states = contest.copies.map(({ timeline }) => {
    const wallMs = find(state, timeline)!.changedAtMs;
    return { change: wallMs === 0 ? null : { wallMs }, isSuperseded: wallMs < chosen.changedAtMs };
  });
  try {
    judgeContest(contest, states);
  } catch (error) {
    if (!(error instanceof ArchiveProblem)) throw error;
    count("archive: ambiguous");
    return null;
  }
  const isLatest = state.timelines.every(({ changedAtMs }) => changedAtMs <= chosen.changedAtMs);
  demand(isLatest, "lost-archived-write", `clients have written elsewhere after ${chosen.name}`);
  return chosen;
}

/** Returns the timeline with which a survivor compares its log. */
export function timelineOfCluster(state: State, { clusterId, own }: Disk): Timeline | undefined {
  return find(state, clusterTimelines(catalogOf(state), BigInt(clusterId), own?.timeline ?? "")[0]);
}

export function unseenRevisions(state: State, timeline: Timeline): number {
  const announced = Math.max(0, state.announcedRevision - last(timeline.log).revision);
  return announced + UNSEEN_REVISIONS + state.imageCount * RESTORE_MARGIN_REVISIONS;
}

export function takeOver(state: State, timeline: Timeline, token = "", keepsRevision = true): void {
  const revisions = unseenRevisions(state, timeline);
  timeline.tokens.push(token);
  if (keepsRevision) return;
  timeline.log = append(timeline.log, last(timeline.log).term, {
    revisions,
  });
}

/** Returns the archived log without the raises of the takeovers at its end, which repeat the previous term. */
export function withoutRaises(log: Log): Log {
  const { parent, term } = last(log);
  return log !== EMPTY && term === last(parent).term ? withoutRaises(parent) : log;
}

export function adopt(disk: Disk, { name, tokens }: Timeline): void {
  disk.own = { timeline: name, epoch: tokens.length };
}

/** Returns whether a member with another ID than those of the log has woken the cluster, as `findForeignWake` does. */
function isWokenWithout({ isSelfManaged }: State, { tokens }: Timeline, log: Log): boolean {
  const wasMember = (id: bigint) =>
    lists(log, Number(id)) || last(log).removedIds.includes(Number(id));
  const token = tokens.findLast((each) => each.startsWith("wake") || isRestoredBy(each, wasMember));
  const [kind, id] = token?.split(" ") ?? [];
  return isSelfManaged && kind === "wake" && !wasMember(BigInt(id!));
}

export function isLeftBehind(state: State, timeline: Timeline, log: Log): boolean {
  const token = timeline.tokens.findLast((each) => each.startsWith("recovery")) ?? "";
  const isRemoved = removedBy({ token }).some((id) => lists(log, Number(id)));
  return isRemoved || isWokenWithout(state, timeline, log);
}

export function promote(state: State, timeline: Timeline): void {
  count("archive: promotion");
  const previous = current(state)!;
  if (timeline.successor !== "") takeOver(state, timeline, "", false);
  timeline.successor = "";
  for (const other of state.timelines) if (other !== timeline) other.changedAtMs = 0;
  if (previous === timeline) return;
  takeOver(state, previous);
  previous.successor = timeline.name;
  state.switches.unshift(timeline.name);
}

type Relation = "continues" | "unrelated" | "taken-over";

function search(state: State, disk: Disk, mayBeAhead: boolean): [Timeline, Relation] | [] {
  const { own, commit } = disk;
  const catalog = catalogOf(state);
  const names = ofCluster(catalog.names, BigInt(disk.clusterId));
  const excerpt = { ...catalog, names, current: state.switches[0] ?? null };
  for (const name of isAlone(disk) && own !== null ? [own.timeline] : names.toReversed()) {
    const timeline = find(state, name)!;
    const isOwn = isOwnTimeline(excerpt, name, own, disk.hasJoined && !isAlone(disk));
    if (timeline.successor !== "" && !(isOwn && isAlone(disk))) continue;
    if (own?.timeline === name && isTakenOver(own, endOf(timeline)))
      return [timeline, "taken-over"];
    const isAhead = last(timeline.log).index > last(commit).index;
    if (contains(commit, timeline.log) || (mayBeAhead && isAhead && (isOwn || own === null))) {
      const isRemoved = own?.timeline !== name && isLeftBehind(state, timeline, commit);
      return [timeline, isRemoved ? "unrelated" : "continues"];
    }
    if (isOwn) return [timeline, "unrelated"];
  }
  return [];
}

function write(state: State, timeline: Timeline, { commit }: Disk, entriesMax = Infinity): void {
  const log = upTo(commit, last(timeline.log).index + entriesMax);
  if (last(log).index <= last(timeline.log).index) return;
  checkAppend(timeline, commit);
  if (!hasWritesOf(timeline.log, log)) timeline.changedAtMs = ++state.term;
  timeline.log = log;
}

function beginTimeline(state: State, machine: Machine): Timeline {
  const disk = machine.disk!;
  const clusterId = BigInt(disk.clusterId);
  const name = nextTimeline(clusterId, ofCluster(catalogOf(state).names, clusterId).at(-1) ?? "");
  const origin = state.timelines.length === 0 ? "first" : "copy";
  count(`archive: ${origin} timeline`);
  const timeline = {
    name,
    origin,
    log: EMPTY,
    tokens: [],
    successor: "",
    stops: [],
    changedAtMs: 0,
    era: 0,
  };
  state.timelines.push(timeline);
  write(state, timeline, disk);
  if (hasWritesOf(find(state, disk.own?.timeline)?.log ?? EMPTY, disk.commit))
    timeline.changedAtMs = 0;
  const excerpt = { ...catalogOf(state), current: state.switches[0] ?? null };
  const rivals = successionRivals(excerpt, {
    timeline: name,
    begun: { origin },
    wasCurrent: false,
  });
  if (rivals?.length === 0) {
    demand(current(state) === undefined, "wrong-timeline", `nobody has promoted ${name}`);
    state.switches.unshift(name);
  }
  delete disk.isForkPending;
  machine.process!.isOwner = isAlone(disk);
  adopt(disk, timeline);
  return timeline;
}

/** Archives entries of a leader, and returns its timeline. A leader that was replaced exits instead. */
export function upload(
  state: State,
  machine: Machine,
  entriesMax = Infinity,
): Timeline | undefined {
  const disk = machine.disk!;
  const [timeline, relation] = disk.isForkPending ? [] : search(state, disk, false);
  if (timeline === undefined) return beginTimeline(state, machine);
  const isWoken = isWokenWithout(state, timeline, disk.commit);
  if (isWoken || (isAlone(disk) && relation !== "continues")) {
    count("archive: leader is fenced");
    const isFinal = isWoken || (relation === "taken-over" && timeline.successor === "");
    if (isFinal && disk.own !== null) disk.own.takenOver = "this member was replaced";
    machine.process = null;
    return undefined;
  }
  if (relation !== "continues") return beginTimeline(state, machine);
  if (isAlone(disk) && !machine.process!.isOwner) takeOver(state, timeline, disk.own?.pendingToken);
  machine.process!.isOwner = isAlone(disk);
  adopt(disk, timeline);
  write(state, timeline, disk, entriesMax);
  return timeline;
}

/** Lets a follower find its timeline. One that stops also archives what it knows to be committed. */
export function follow(state: State, disk: Disk, isStopping: boolean): Timeline | undefined {
  const [timeline, relation] = search(state, disk, isStopping);
  if (relation !== "continues") return undefined;
  if (!isAlone(disk)) adopt(disk, timeline!);
  if (isStopping) write(state, timeline!, disk);
  return timeline;
}
