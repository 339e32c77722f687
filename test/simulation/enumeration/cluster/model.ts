/** A model of a cluster on three machines: the events that may happen to it, and the states that they begin from. */
import { RESTORE_MARGIN_REVISIONS } from "../../../../src/base/revision-rules.ts";
import { type Event, type Model, play } from "../explore.ts";
import { current, find, hasAccess, promote, upload } from "./archive.ts";
import { isOutdated } from "./checks.ts";
import { last } from "./log.ts";
import { archiveLog, changeMembers, settle, watchPeers } from "./manage.ts";
import { followManual, replaceMember, startAll, wipe } from "./operator.ts";
import { commit, followersOf, hasLeader, isServing, leadersOf, propose } from "./raft.ts";
import { recover } from "./recovery.ts";
import { enter, start, stop } from "./start.ts";
import { emptyState, isRunning, type Machine, type Settings, SIZE, type State } from "./state.ts";

type Add = (name: string, apply: (state: State, machine: Machine) => unknown) => void;

const WRITE = { kind: "write", revisions: 1 } as const;

function restoreLive(state: State, leader: Machine): void {
  if (state.hasArchive) state.imageCount++;
  commit(state, leader, { kind: "restore", revisions: RESTORE_MARGIN_REVISIONS });
}

/** Stops all members in turn. A complete cluster that writes the current timeline is then asleep. */
function stopAll(state: State): void {
  const [leader, other] = leadersOf(state);
  const isComplete =
    leader &&
    !other &&
    !isOutdated(state, leader.disk!) &&
    followersOf(state, leader).length === SIZE - 1;
  for (const machine of state.machines) if (isRunning(machine)) stop(state, machine);
  state.history.isAsleep = isComplete === true && hasAccess(state) && state.timelines.length === 1;
}

function leaderEvents(state: State, leader: Machine, add: Add): void {
  const { own, log, commit: committed } = leader.disk!;
  if (hasAccess(state)) add("upload from", archiveLog);
  const backlog = last(committed).index - last(find(state, own?.timeline)?.log ?? committed).index;
  if (hasAccess(state) && backlog > 1)
    add("upload one entry from", (state, machine) => upload(state, machine, 1));
  if (!isServing(leader)) return;
  add("write on", (state, machine) => commit(state, machine, WRITE));
  if (log === committed)
    add("begin a write on", (state, machine) => propose(state, machine, WRITE));
  if (!state.isUnreachable) add("restore on", restoreLive);
  if (
    hasAccess(state) &&
    own !== null &&
    find(state, own.timeline) !== current(state) &&
    !isOutdated(state, leader.disk!)
  )
    add("promote the timeline of", (state) => promote(state, find(state, own.timeline)!));
  if (state.isSelfManaged) add("change members on", changeMembers);
  else if (state.isolated !== leader.at) {
    for (const { at } of state.machines.filter(
      ({ disk, at }) => disk === null && at !== state.isolated,
    ))
      add(`add m${at} on`, (state, machine) => replaceMember(state, machine, state.machines[at]!));
  }
}

function machineEvents(state: State, machine: Machine, add: Add): void {
  const { disk, lostDisk, process } = machine;
  if (process === null) add("start", (state, machine) => start(state, machine));
  else add("crash", (_, machine) => Object.assign(machine, { process: null }));
  add("wipe", (state, machine) => {
    wipe(machine);
    start(state, machine);
  });
  if (lostDisk !== null) {
    add("return the lost disk to", (state, machine) => {
      const { disk, lostDisk } = machine;
      wipe(machine);
      start(state, Object.assign(machine, { disk: lostDisk, lostDisk: disk }));
    });
  }
  if (process === null) return;
  if (disk === null) {
    add("survey from", (state, machine) => enter(state, machine));
    if (state.hasArchive)
      add("wake after a crash on", (state, machine) =>
        enter(state, machine, { mayWakeAfterCrash: true }),
      );
    return;
  }
  add("stop", stop);
  add("check the peers of", watchPeers);
  const leaders = leadersOf(state);
  if (leaders.includes(machine)) leaderEvents(state, machine, add);
  if (hasLeader(state, machine)) return;
  add("recover", (state, machine) => recover(state, machine));
  if (state.isUnreachable)
    add("recover without the archive on", (state, machine) =>
      recover(state, machine, { allowsUnreachableArchive: true }),
    );
  if (hasAccess(state) && leaders.length > 0)
    add("recover under load on", (state, machine) => recover(state, machine, { isBusy: true }));
}

function events(state: State): Event<State>[] {
  const events: Event<State>[] = [
    ["time passes", settle],
    ["start all", startAll],
    ["stop all", stopAll],
    [
      "wipe all",
      (state) => {
        state.machines.forEach(wipe);
        startAll(state);
      },
    ],
  ];
  const set = (name: string, change: Partial<State>) =>
    events.push([name, (state) => Object.assign(state, change)]);
  if (state.isUnreachable) set("end of the outage", { isUnreachable: false });
  else if (state.hasArchive) set("outage", { isUnreachable: true });
  if (state.isolated !== null) set("end of the partition", { isolated: null });
  for (const { at } of state.machines) {
    if (state.isolated === null) set(`isolate m${at}`, { isolated: at });
    machineEvents(state, state.machines[at]!, (name, apply) =>
      events.push([`${name} m${at}`, (state) => apply(state, state.machines[at]!)]),
    );
  }
  return events;
}

/** Each origin is a list of events, which may begin with the name of an earlier origin. */
export function clusterModel(settings: Settings, stories: Record<string, string>): Model<State> {
  const origins: Model<State>["origins"] = {};
  const model = { origins, events, finish: followManual };
  for (const [name, story] of Object.entries(stories)) {
    const [first = "", ...rest] = story.split(", ");
    origins[name] = () =>
      play(model, first === "" ? emptyState(settings) : origins[first]!(), ...rest);
  }
  return model;
}
