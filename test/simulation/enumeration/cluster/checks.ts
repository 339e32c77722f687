/** The safety rules. They use only the logs and the history, and never the product's code. */
import { count, demand } from "../explore.ts";
import {
  append,
  type Change,
  commonPrefix,
  contains,
  EMPTY,
  hasWritesOf,
  type Log,
  last,
  lists,
} from "./log.ts";
import type { Disk, State, Timeline } from "./state.ts";

export function latestEra({ history }: State): number {
  return last(history.head).era;
}

/** Returns whether the cluster has continued without a disk. */
export function isOutdated(state: State, { id, log }: Disk): boolean {
  return !lists(state.history.head, id) || (last(log).era || Infinity) < latestEra(state);
}

/** Accepts that a cluster of an earlier era is the one that remains. */
export function continueWith({ history }: State, head: Log): void {
  Object.assign(history, { head, acknowledged: EMPTY, revision: 0 });
}

export function checkCommit(state: State, log: Log): void {
  if (last(log).era !== latestEra(state)) return;
  demand(contains(log, state.history.head), "two-histories", "a committed entry was replaced");
  state.history.head = log;
}

export function checkAcknowledgement(state: State, log: Log): void {
  const { history } = state;
  const { era, revision } = last(log);
  if (era !== latestEra(state)) {
    count("write: by abandoned members");
    demand(
      era <= history.abandonedEra,
      "two-clusters",
      "members serve after a clean stop and a wake",
    );
    return;
  }
  demand(revision > history.revision, "revision-reused", `${revision} follows ${history.revision}`);
  Object.assign(history, { acknowledged: log, revision });
}

export function checkAppend(timeline: Timeline, log: Log): void {
  demand(last(log).era >= timeline.era, "two-writers", `fenced members append to ${timeline.name}`);
  timeline.era = last(log).era;
}

export interface NewEra {
  /** The log that the cluster continues, and the first entry after it. */
  readonly base: Log;
  readonly change: Change;
  /** The timeline that is fenced. */
  readonly timeline?: Timeline;
  /** Logs whose acknowledged writes must be kept. The manual admits the loss of all others. */
  readonly kept: readonly Log[];
  /** Whether nobody has accepted that the previous members may still run. */
  readonly isClean?: boolean;
}

/** Checks a founding, wake, recovery or takeover, and returns the log with which it begins. */
export function beginEra(state: State, { base, change, timeline, kept, isClean }: NewEra): Log {
  const { history } = state;
  const previous = latestEra(state);
  for (const log of kept) {
    const isKept = hasWritesOf(base, commonPrefix(history.acknowledged, log));
    demand(isKept, isClean ? "crash-passes-for-clean-stop" : "lost-write", "a write is missing");
  }
  if (!hasWritesOf(base, history.acknowledged)) count("write: lost as the manual says");
  // Nothing can know the revisions of an era that has left no trace in the log or in the timeline.
  if (last(base).era !== previous && timeline?.era !== previous) history.revision = 0;
  if (!isClean) history.abandonedEra = state.term;
  history.acknowledged = commonPrefix(history.acknowledged, base);
  history.head = append(base, ++state.term, { ...change, kind: "era" });
  if (timeline !== undefined) timeline.era = state.term;
  return history.head;
}
