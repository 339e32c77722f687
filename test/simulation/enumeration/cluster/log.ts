/**
 * Raft logs as numbers. All logs form one tree, and a log is the number of its last entry. Each entry has a term of
 * its own, as if the leader had been elected again before it.
 */

export interface Member {
  readonly id: number;
  /** Number of the machine, which stands for the name and the peer URL. */
  readonly at: number;
  readonly isLearner: boolean;
}

/** An entry, with the state after it was applied. */
export interface Entry {
  readonly parent: Log;
  readonly index: number;
  readonly term: number;
  readonly members: readonly Member[];
  readonly voterIds: readonly number[];
  readonly removedIds: readonly number[];
  readonly revision: number;
  readonly isRestored: boolean;
  /** The log up to the latest write or live restore. */
  readonly lastWrite: Log;
  /** Term of the latest founding, wake, recovery or takeover. Only the checks use it. */
  readonly era: number;
}

export type Log = number;

export interface Change {
  readonly members?: readonly Member[];
  readonly revisions?: number;
  readonly kind?: "write" | "restore" | "era";
}

export const EMPTY: Log = 0;

const entries: Entry[] = [
  {
    parent: EMPTY,
    index: 0,
    term: 0,
    members: [],
    voterIds: [],
    removedIds: [],
    revision: 0,
    isRestored: false,
    lastWrite: EMPTY,
    era: 0,
  },
];
const logs = new Map<string, Log>();

export function last(log: Log): Entry {
  return entries[log]!;
}

export function append(parent: Log, term: number, change: Change): Log {
  const key = JSON.stringify([parent, term, change]);
  if (logs.has(key)) return logs.get(key)!;
  const before = last(parent);
  const { members = before.members, revisions = 0, kind } = change;
  const removed = before.members.filter(({ id }) => !members.some((each) => each.id === id));
  const log = entries.length;
  logs.set(key, log);
  entries.push({
    parent,
    index: before.index + 1,
    term,
    members,
    voterIds: members.flatMap(({ id, isLearner }) => (isLearner ? [] : id)),
    removedIds: [...before.removedIds, ...removed.map(({ id }) => id)],
    revision: before.revision + revisions,
    isRestored: before.isRestored || kind === "restore",
    lastWrite: kind === "write" || kind === "restore" ? log : before.lastWrite,
    era: kind === "era" ? term : before.era,
  });
  return log;
}

/** Returns the beginning of a log, up to an index. */
export function upTo(log: Log, index: number): Log {
  return last(log).index > index ? upTo(last(log).parent, index) : log;
}

export function contains(log: Log, prefix: Log): boolean {
  return upTo(log, last(prefix).index) === prefix;
}

export function commonPrefix(one: Log, other: Log): Log {
  return contains(other, one) ? one : commonPrefix(last(one).parent, other);
}

export function hasWritesOf(log: Log, other: Log): boolean {
  return contains(log, last(other).lastWrite);
}

export function lists(log: Log, id: number): boolean {
  return last(log).members.some((member) => member.id === id);
}

export function votersOf(log: Log): readonly number[] {
  return last(log).voterIds;
}
