/**
 * A model of a single member with an archive, whose instances run on two machines. `planStart` and the catalog's
 * functions decide each start. The checks use only the lists of writes and the record of what has happened.
 */
import { continuedTimeline, isTakenOver } from "../../../src/archive/catalog/own-timeline.ts";
import { nextTimeline } from "../../../src/archive/format/names.ts";
import { ArchiveProblem } from "../../../src/archive/index.ts";
import { planStart } from "../../../src/member/data/plan-start.ts";
import { count, demand, type Event, isPrefix, type Model, play } from "./explore.ts";

const CLUSTER_ID = 1n;
const URL = "s3://archive";
const TIMELINES_MAX = 3;

interface Timeline {
  name: string;
  log: string[];
  epoch: number;
  memberIds: number[];
  /** Length of the log at the latest takeover. */
  agreedIndex: number;
  successor: string;
  isPromotion: boolean;
}

interface Disk {
  log: string[];
  timeline: string;
  epoch: number;
  memberIds: number[];
  removedIds: number[];
  /** Whether an instance on this disk has noticed that it was replaced. */
  isFenced: boolean;
}

interface State {
  isSynced: boolean;
  allowsTakeover: boolean;
  machines: { disk: Disk | null; isUp: boolean }[];
  timelines: Timeline[];
  /** Timelines that were marked as current, the latest first. */
  switches: string[];
  isUnreachable: boolean;
  writeCount: number;
}

class Outage extends Error {}

const find = (state: State, name?: string) => state.timelines.find((each) => each.name === name);
const current = (state: State) => find(state, state.switches[0]);

function addTimeline(state: State, log: string[], memberIds: number[]): Timeline {
  const name = nextTimeline(CLUSTER_ID, state.timelines.at(-1)?.name ?? "");
  const timeline = {
    name,
    log: [...log],
    epoch: 0,
    memberIds,
    agreedIndex: 0,
    successor: "",
    isPromotion: false,
  };
  state.timelines.push(timeline);
  return timeline;
}

function diskFrom({ name, log, epoch, memberIds }: Timeline): Disk {
  return { log: [...log], timeline: name, epoch, memberIds, removedIds: [], isFenced: false };
}

function takeOver(timeline: Timeline, successor = "", isPromotion = false): void {
  const epoch = timeline.epoch + 1;
  Object.assign(timeline, { epoch, agreedIndex: timeline.log.length, successor, isPromotion });
}

function compare(state: State, disk: Disk) {
  const own = find(state, disk.timeline)!;
  if (own.isPromotion) return { kind: "promoted", description: "another timeline was promoted" };
  const { agreedIndex } = own;
  if (own.successor !== "") return { kind: "rolled-back", agreedIndex };
  if (isTakenOver(disk, { ...own, takeover: null })) return { kind: "taken-over", agreedIndex };
  if (!isPrefix(own.log, disk.log)) return { kind: "ahead", agreedIndex: own.log.length };
  return { kind: "contained", idleMs: 0 };
}

function inspect(state: State, disk: Disk | null, fact: string) {
  if (fact === "database") {
    const { log, memberIds, removedIds } = disk!;
    const memberCount = memberIds.length;
    return {
      appliedIndex: log.length,
      memberCount,
      removedIds: removedIds.map(BigInt),
      mayHaveGrown: false,
    };
  }
  if (state.isUnreachable && fact === "comparison" && !state.isSynced) return null;
  if (state.isUnreachable) throw new Outage();
  if (fact === "comparison") return compare(state, disk!);
  const names = state.timelines.map(({ name }) => name);
  if (fact === "timelines") return names;
  const switches = state.switches.map((timeline) => ({ timeline }));
  const timeline = continuedTimeline({ names, switches }, CLUSTER_ID, { address: URL });
  return timeline === null ? null : { timeline, isUnused: false };
}

interface Flags {
  readonly isForced?: boolean;
  readonly founderCount?: number;
}

/** Follows the plan up to its first action that changes something, as take-over.ts does. */
function decide(state: State, disk: Disk | null, { isForced = false, founderCount = 1 }: Flags) {
  const { isSynced, allowsTakeover } = state;
  const takenOver = disk?.isFenced ? "this member was replaced" : undefined;
  const facts = {
    archiveUrl: URL,
    isSelfManaged: false,
    isForced,
    isSynced,
    allowsTakeover,
    mayChangeArchive: true,
    epoch: disk && {
      timeline: disk.timeline,
      epoch: disk.epoch,
      needsArchive: isSynced,
      takenOver,
    },
    stopRecord: null,
    hasLog: disk !== null,
    founding: disk ? null : { clusterId: CLUSTER_ID, founderCount, runningClusterId: null },
  };
  for (let round = 0; round < 10; round++) {
    const plan = planStart(facts);
    if (plan.kind === "inspect") facts[plan.fact] = inspect(state, disk, plan.fact);
    else if (plan.kind !== "restore" || "archivedIds" in facts) return plan;
    else if (state.isUnreachable) throw new Outage();
    else facts.archivedIds = find(state, plan.timeline)!.memberIds.map(BigInt);
  }
  throw new Error("the plan does not end");
}

/** Returns the actions that the manual allows. It must not use the product's code. */
function allowedActions(state: State, disk: Disk | null, flags: Flags): string[] {
  const production = current(state);
  if (disk === null) {
    if (state.isUnreachable) return ["outage"];
    if ((flags.founderCount ?? 1) > 1) return [production ? "reject" : "join"];
    if (production === undefined) return ["found"];
    return [production.memberIds.length === 1 && state.allowsTakeover ? "restore" : "reject"];
  }
  const own = find(state, disk.timeline)!;
  if (disk.isFenced) {
    if (!flags.isForced) return ["reject"];
    return [state.isUnreachable ? "outage" : own.memberIds.length > 1 ? "fork" : "reject"];
  }
  if (disk.memberIds.length > 1) return ["restart"];
  if (state.isUnreachable) return [state.isSynced ? "outage" : "restart"];
  if (own.isPromotion) return ["reject"];
  if (own.epoch === disk.epoch && isPrefix(own.log, disk.log)) return ["restart"];
  // A synced member has acknowledged its whole log, so it must not exchange any of it for other writes.
  const sharedLength = own.epoch === disk.epoch ? own.log.length : own.agreedIndex;
  if (state.isSynced && sharedLength > 0 && sharedLength < disk.log.length) return ["reject"];
  const { memberIds } = own.successor === "" ? own : production!;
  const hasRecovered = own.successor === "" && memberIds.some((id) => disk.removedIds.includes(id));
  if (hasRecovered || (flags.isForced && memberIds.length > 1)) return ["fork"];
  return [memberIds.length > 1 ? "reject" : "restore"];
}

function start(state: State, at: number, flags: Flags = {}): void {
  const machine = state.machines[at]!;
  const { disk } = machine;
  let plan;
  try {
    plan = decide(state, disk, flags);
  } catch (error) {
    if (!(error instanceof Outage || error instanceof ArchiveProblem)) throw error;
    plan = { kind: error instanceof Outage ? "outage" : "reject", reason: error.message };
  }
  count(`plan: ${plan.kind}`);
  const allowed = allowedActions(state, disk, flags);
  const rule = plan.kind === "reject" ? "needless-rejection" : "wrong-start";
  demand(allowed.includes(plan.kind), rule, `${plan.kind} (${plan.reason}) instead of ${allowed}`);
  if (plan.kind === "found") {
    machine.disk = diskFrom(addTimeline(state, [], [1]));
    state.switches.unshift(machine.disk.timeline);
  } else if (plan.kind === "restore") {
    const timeline = find(state, plan.timeline)!;
    const isOwn = timeline.name === disk?.timeline && timeline.successor === "";
    demand(isOwn || timeline === current(state), "wrong-timeline", `${plan.timeline} is restored`);
    takeOver(timeline);
    machine.disk = diskFrom(timeline);
  } else if (plan.kind === "fork") {
    machine.disk = diskFrom(addTimeline(state, disk!.log, disk!.memberIds));
  } else if (plan.kind !== "restart") return;
  else if (!state.isUnreachable && disk!.memberIds.length === 1) {
    const own = find(state, disk!.timeline)!;
    takeOver(own);
    disk!.epoch = own.epoch;
  }
  machine.isUp = true;
}

/** Appends the log to the timeline, unless the conditional write shows that another instance has been there. */
function upload(state: State, at: number): boolean {
  const machine = state.machines[at]!;
  const disk = machine.disk!;
  const own = find(state, disk.timeline)!;
  if (own.epoch === disk.epoch && isPrefix(own.log, disk.log)) {
    Object.assign(own, { log: [...disk.log], memberIds: disk.memberIds });
    return true;
  }
  machine.isUp = false;
  disk.isFenced = own.successor === "";
  return false;
}

function write(state: State, at: number, change: Partial<Disk> = {}): void {
  if (state.isSynced && (state.isUnreachable || !upload(state, at))) return;
  const disk = Object.assign(state.machines[at]!.disk!, change);
  disk.log.push(`w${++state.writeCount}`);
  if (state.isSynced) upload(state, at);
}

function makeCurrent(state: State, { name }: Timeline, isPromotion: boolean): void {
  takeOver(current(state)!, name, isPromotion);
  state.switches.unshift(name);
}

function machineEvents(state: State, at: number): Event<State>[] {
  const { disk, isUp } = state.machines[at]!;
  const events: Event<State>[] = [];
  const add = (name: string, apply: (state: State) => unknown) =>
    events.push([`${name} m${at}`, apply]);
  const replaceDisk = (state: State, disk: Disk | null) =>
    state.machines.splice(at, 1, { disk, isUp: false });
  if (disk !== null) add("wipe", (state) => replaceDisk(state, null));
  if (isUp) {
    add("write on", (state) => write(state, at));
    add("crash", (state) => replaceDisk(state, state.machines[at]!.disk));
    if (!state.isUnreachable) add("upload from", (state) => upload(state, at));
    if (disk!.memberIds.join() === "1")
      add("grow", (state) => write(state, at, { memberIds: [1, 2] }));
    if (disk!.memberIds.length > 1)
      add("shrink", (state) => write(state, at, { memberIds: [2], removedIds: [1] }));
    return events;
  }
  add("start", (state) => start(state, at));
  if (disk === null)
    add("start one of three founders on", (state) => start(state, at, { founderCount: 3 }));
  else {
    add("force", (state) => start(state, at, { isForced: true }));
    if (disk.memberIds.length > 1) {
      add("recover without the archive on", (state) =>
        Object.assign(state.machines[at]!.disk!, { memberIds: [1], removedIds: [2] }),
      );
    }
  }
  const other = state.machines[1 - at]!.disk;
  if (other !== null)
    add("clone the other disk to", (state) => replaceDisk(state, structuredClone(other)));
  if (disk === null && current(state) && state.timelines.length < TIMELINES_MAX) {
    add("restore a copy on", (state) =>
      replaceDisk(state, diskFrom(addTimeline(state, current(state)!.log, [1]))),
    );
  }
  return events;
}

function events(state: State): Event<State>[] {
  const events = [...machineEvents(state, 0), ...machineEvents(state, 1)];
  const isUnreachable = !state.isUnreachable;
  events.push([
    isUnreachable ? "outage" : "end of the outage",
    (state) => Object.assign(state, { isUnreachable }),
  ]);
  const production = current(state);
  if (state.isUnreachable || production === undefined) return events;
  for (const [at, { name }] of state.timelines.entries()) {
    if (state.switches.includes(name)) continue;
    events.push([
      `promote timeline ${at}`,
      (state) => makeCurrent(state, state.timelines[at]!, true),
    ]);
  }
  if (production.log.length === 0) return events;
  if (state.timelines.length < TIMELINES_MAX) {
    events.push([
      "rollback",
      (state) => makeCurrent(state, addTimeline(state, production.log.slice(0, -1), [1]), false),
    ]);
  }
  if (production.agreedIndex < production.log.length) {
    events.push(["the archive is replaced by an older copy", (state) => current(state)!.log.pop()]);
  }
  return events;
}

/** A new machine must continue with every write of the current timeline, unless the cluster has several members. */
function finish(state: State): undefined {
  const { log = [], memberIds = [1] } = current(state) ?? {};
  Object.assign(state, {
    isUnreachable: false,
    allowsTakeover: true,
    machines: [{ disk: null, isUp: false }],
  });
  start(state, 0);
  const { disk, isUp } = state.machines[0]!;
  if (memberIds.length === 1)
    demand(isUp && isPrefix(log, disk!.log), "lost-write", "a new machine lacks archived writes");
}

export function singleMemberModel(isSynced: boolean, allowsTakeover = true): Model<State> {
  const empty = (): State => ({
    isSynced,
    allowsTakeover,
    machines: [0, 1].map(() => ({ disk: null, isUp: false })),
    timelines: [],
    switches: [],
    isUnreachable: false,
    writeCount: 0,
  });
  const running = () => play(model, empty(), "start m0", "write on m0", "upload from m0");
  const origins = {
    empty,
    running,
    "disk ahead of a cloned one": () =>
      play(model, running(), "clone the other disk to m1", "write on m0", "upload from m0"),
    grown: () => play(model, running(), "clone the other disk to m1", "grow m0", "upload from m0"),
  };
  const model = { origins, events, finish };
  return model;
}
