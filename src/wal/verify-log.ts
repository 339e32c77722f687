/** Checks a whole log without changing it, for operators' tools. */
import type { Disk } from "../io/index.ts";
import type { HardState } from "../raft/index.ts";
import { listSegments, readPastDamage } from "./recovery.ts";
import { Replay } from "./replay.ts";
import type { LogFinding, SnapshotMark, WalMetadata } from "./types.ts";
import { WalDamage } from "./wal-damage.ts";

export interface WalReport {
  /**
   * "clean": intact after `previous`. "torn": opening the log would wipe a batch at its end that was
   * never synced. "damaged": the log cannot be opened, whatever the database has applied.
   */
  readonly verdict: "clean" | "torn" | "damaged";
  readonly segments: readonly string[];
  readonly metadata: WalMetadata | null;
  /** First and last entry of the intact part; 0 if there is none. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** Entry before the first one, from which the log continues. Its term is -1 if unknown. */
  readonly previous: SnapshotMark;
  /** Returns the term of an entry or of `previous`, or -1 if unknown. */
  readonly termOf: (index: number) => number;
  readonly hardState: HardState;
  readonly closedInGoodOrder: boolean;
  /** Place and reason of a torn or damaged end. */
  readonly finding: LogFinding | null;
  /** Damage before `previous`, which does not concern a database that has applied that entry. */
  readonly passedDamage: LogFinding | null;
}

export function verifyLog(disk: Disk, directory: string): WalReport {
  const found = listSegments(disk, directory);
  // After a received snapshot, entries continue from its index. The check does not ask whether the
  // member has that snapshot.
  const newReplay = (after: number): Replay => new Replay(after, Number.MAX_SAFE_INTEGER, "terms");
  const { replay, chain, end, passed } = readPastDamage(disk, directory, found, null, newReplay);
  const file = `${directory}/${found.at(-1)!.file}`;
  const problem = replay.problem();
  let verdict: WalReport["verdict"] = "damaged";
  let finding: LogFinding | null = null;
  if (end instanceof WalDamage) finding = findingOf(end);
  else if (problem !== null) finding = { file, offset: chain.offset, reason: problem };
  else if (end.kind === "end") verdict = "clean";
  else [verdict, finding] = ["torn", { file, offset: end.offset, reason: end.reason }];
  const { previous } = replay;
  // Only the terms of the entries are kept.
  const terms = Float64Array.from(replay.entries, (entry) => entry.term);
  return {
    verdict,
    previous,
    termOf: (index) =>
      index === previous.index ? previous.term : (terms[index - previous.index - 1] ?? -1),
    segments: found.map((name) => name.file),
    metadata: replay.metadata,
    firstIndex: replay.entries[0]?.index ?? 0,
    lastIndex: replay.lastIndex,
    lastTerm: replay.lastTerm,
    hardState: replay.hardState,
    closedInGoodOrder: !(end instanceof WalDamage) && end.kind === "end" && end.closed,
    finding,
    passedDamage: passed && findingOf(passed),
  };
}

function findingOf({ file, offset, reason }: WalDamage): LogFinding {
  return { file, offset, reason };
}
