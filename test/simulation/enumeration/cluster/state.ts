/** The state of three machines, their archive and their network. */

import type { StoredEpoch } from "../../../../src/member/archive/epoch-file.ts";
import type { StopRecord } from "../../../../src/self-managed/index.ts";
import { EMPTY, type Log, last } from "./log.ts";

export const SIZE = 3;
export const ARCHIVE_URL = "s3://archive";

export interface Settings {
  readonly isSelfManaged: boolean;
  readonly hasArchive: boolean;
  /** The founders run on the first machines. */
  readonly founderCount: number;
}

export interface Disk {
  id: number;
  clusterId: number;
  log: Log;
  commit: Log;
  own: StoredEpoch | null;
  hasJoined: boolean;
  isForkPending?: boolean;
  hasStopRecord?: boolean;
  enteredAtMs?: number;
  isFounder?: boolean;
  yieldsTo?: number;
}

export interface Machine {
  readonly at: number;
  disk: Disk | null;
  /** The disk that the machine lost last, which may come back. */
  lostDisk: Disk | null;
  /** The ID of a member without data, and the IDs of the founders that it has recorded. */
  newcomer: { id: number; founders: number[] } | null;
  isFormer: boolean;
  idCount: number;
  /** Null while the machine is down. */
  process: { isOwner?: boolean; isSuspended?: boolean; ledTerm?: number } | null;
}

export interface Timeline {
  readonly name: string;
  readonly origin: "first" | "copy";
  log: Log;
  /** Tokens of the takeovers. The epoch is their number. */
  tokens: string[];
  successor: string;
  stops: (Omit<StopRecord, "memberId" | "voters"> & {
    id: number;
    voters: number[];
    epoch: number;
  })[];
  /** Time at which a write was last archived; 0 if there is none, or if a promotion has settled it. */
  changedAtMs: number;
  /** Era of the member that began the timeline or last fenced it. Only the checks use it. */
  era: number;
}

export interface State extends Settings {
  readonly machines: Machine[];
  timelines: Timeline[];
  /** Timelines that were marked as current, the latest first. */
  switches: string[];
  /** Number of archived images of live restores. */
  imageCount: number;
  /** The highest revision that a recovery has announced. */
  announcedRevision: number;
  isUnreachable: boolean;
  /** The machine that is cut off from the others, but not from the archive. */
  isolated: number | null;
  /** The latest term, which also serves as the clock. */
  term: number;
  readonly history: History;
}

/** What has really happened. No decision may read it. */
export interface History {
  /** The committed log of the latest era. */
  head: Log;
  /** The part of it that clients have seen, and the highest revision that they have seen. */
  acknowledged: Log;
  revision: number;
  /** The manual admits that members of eras up to this one may still acknowledge writes. */
  abandonedEra: number;
  /** Whether the cluster was stopped as the manual says, and has not run since. */
  isAsleep: boolean;
}

export function emptyState(settings: Settings): State {
  return {
    ...settings,
    machines: Array.from({ length: SIZE }, (_, at) => ({
      at,
      disk: null,
      lostDisk: null,
      newcomer: null,
      isFormer: false,
      idCount: 0,
      process: null,
    })),
    timelines: [],
    switches: [],
    imageCount: 0,
    announcedRevision: 0,
    isUnreachable: false,
    isolated: null,
    term: 0,
    history: { head: EMPTY, acknowledged: EMPTY, revision: 0, abandonedEra: 0, isAsleep: false },
  };
}

/** The last digit of an ID is the number of its machine. */
export function newId(machine: Machine): number {
  return 10 * ++machine.idCount + machine.at;
}

export function newDisk(id: number, clusterId: number, log: Log): Disk {
  return { id, clusterId, log, commit: log, own: null, hasJoined: true };
}

export function isRunning({ process, disk }: Machine): boolean {
  return process !== null && disk !== null;
}

export function isAlone({ commit }: Disk): boolean {
  return last(commit).members.length === 1;
}

export function canReach({ isolated }: State, one: Machine, other: Machine): boolean {
  const isCut = one !== other && (one.at === isolated || other.at === isolated);
  return one.process !== null && other.process !== null && !isCut;
}

/** Returns the other machines that run a member with data, and that a machine can reach. */
export function runningPeers(state: State, machine: Machine): Machine[] {
  return state.machines.filter(
    (peer) => peer !== machine && peer.disk !== null && canReach(state, machine, peer),
  );
}
