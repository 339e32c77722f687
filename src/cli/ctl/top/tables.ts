/** Tables of `top`: clients, prefixes, lists and watchers that cause the most load, and the largest prefixes. */
import type { CallUse, SpaceUse, TopReport, WatchUse } from "../../../api/index.ts";
import { byteSizeText } from "../../output/index.ts";

export interface Cell {
  readonly text: string;
  /** Value by which the table can be sorted: the largest numbers first, texts by their letters. */
  readonly order: number | string;
  /** Whether somebody should look at it. */
  readonly isBad?: boolean;
}

export interface TopTable {
  readonly title: string;
  readonly headings: readonly string[];
  readonly rows: readonly (readonly Cell[])[];
}

/** A member in the answer of /cluster, which has no numbers of one that does not answer. */
export interface MemberState {
  readonly name: string;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  readonly isReachable: boolean;
  readonly lag?: number;
  readonly dbInUseBytes?: number;
  readonly load?: {
    readonly requestsPerSecond: number;
    readonly p99Ms: number;
    readonly diskSyncP99Ms: number;
  };
}

const UNKNOWN: Cell = { text: "-", order: -1 };
const SLOW_SECONDS = 1;
/** Entries of the log by which a member may be behind while it works. */
const LAG_ENTRIES = 5000;

export function tablesOf({
  seconds,
  clients,
  prefixes,
  lists,
  watches,
  space,
}: TopReport): TopTable[] {
  return [
    callTable("Clients", "CLIENT", clients, seconds),
    callTable("Prefixes", "PREFIX", prefixes, seconds),
    callTable("Lists", "LIST", lists, seconds),
    {
      title: "Watchers",
      headings: ["WATCHERS OF", "CLIENT", "COUNT", "BEHIND", "WAITING", "SENT"],
      rows: watches.map(watchCells),
    },
    { title: "Space", headings: ["SPACE OF", "KEYS", "BYTES"], rows: space.map(spaceCells) },
  ];
}

export function memberTable(members: readonly MemberState[]): TopTable {
  return {
    title: "Members",
    headings: ["MEMBER", "STATE", "BEHIND", "SIZE", "CALLS", "LATENCY", "DISK"],
    rows: members.map((member) => {
      const { lag, dbInUseBytes, load } = member;
      const state = stateOf(member);
      const first = [
        nameCell(member.name),
        { text: state, order: state, isBad: lag === undefined },
      ];
      if (lag === undefined || dbInUseBytes === undefined || load === undefined) {
        return [...first, ...Array.from({ length: 5 }, () => UNKNOWN)];
      }
      const { requestsPerSecond, p99Ms, diskSyncP99Ms } = load;
      return [
        ...first,
        { ...numberCell(lag), isBad: lag >= LAG_ENTRIES },
        sizeCell(dbInUseBytes),
        { text: requestsPerSecond.toFixed(1), order: requestsPerSecond },
        { text: `${p99Ms.toFixed(1)}ms`, order: p99Ms },
        { text: `${diskSyncP99Ms.toFixed(1)}ms`, order: diskSyncP99Ms },
      ];
    }),
  };
}

function stateOf({ isLeader, isLearner, isReachable, lag }: MemberState): string {
  if (!isReachable) return "unreachable";
  if (lag === undefined) return "no response";
  return isLeader ? "leader" : isLearner ? "learner" : "follower";
}

function callTable(
  title: string,
  heading: string,
  uses: readonly CallUse[],
  seconds: number,
): TopTable {
  const rate = (count: number) => count / Math.max(1, seconds);
  return {
    title,
    headings: [heading, "CALLS", "KEYS", "BYTES", "TIME", "SLOWEST"],
    rows: uses.map((use) => [
      nameCell(use.name),
      { text: rate(use.calls).toFixed(1), order: use.calls },
      { text: rate(use.keys).toFixed(1), order: use.keys },
      { text: byteSizeText(Math.round(rate(use.bytes))), order: use.bytes },
      { text: `${rate(use.seconds).toFixed(3)}s`, order: use.seconds },
      {
        text: `${(use.slowestSeconds * 1000).toFixed(1)}ms`,
        order: use.slowestSeconds,
        isBad: use.slowestSeconds >= SLOW_SECONDS,
      },
    ]),
  };
}

function watchCells({ name, client, watchers, behind, waitingBytes, bytes }: WatchUse): Cell[] {
  return [
    nameCell(name),
    { text: client, order: client },
    numberCell(watchers),
    { ...numberCell(behind), isBad: behind > 0 },
    sizeCell(waitingBytes),
    sizeCell(bytes),
  ];
}

function spaceCells({ name, keys, bytes }: SpaceUse): Cell[] {
  return [nameCell(name), numberCell(keys), sizeCell(bytes)];
}

function numberCell(value: number): Cell {
  return { text: String(value), order: value };
}

function sizeCell(bytes: number): Cell {
  return { text: byteSizeText(bytes), order: bytes };
}

function nameCell(name: string): Cell {
  return { text: name === "" ? "(no prefix)" : name, order: name };
}
