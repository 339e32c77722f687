/**
 * Decides whether a database continues this member's history. A running member compares it with the entries that it
 * has applied. A member whose own database is corrupt compares it with its log.
 */
import { runSteps } from "../../base/budget.ts";
import { OWN_RELEASE } from "../../base/releases.ts";
import type { Disk } from "../../io/index.ts";
import { hexId } from "../../state/cluster/index.ts";
import type { EntryChain } from "../../state/machine/index.ts";
import { describeLogDamage, LogReader, verifyLog, type WalReport } from "../../wal/index.ts";
import type { VerifiedDatabase } from "./verify-database.ts";

export const OTHER_HISTORY = "its history has diverged from this member's";

export interface Mismatch {
  /** "diverged" means that the database would replace entries that this member has committed. */
  readonly kind: "diverged" | "unusable";
  readonly reason: string;
}

/** The log either contains the database's last entry, or must start over after it. */
type Comparison = { readonly kind: "in-log" | "ahead"; readonly log: WalReport } | Mismatch;

export function contradictsChain(
  { termMarks, index }: VerifiedDatabase,
  chain: EntryChain,
): boolean {
  const throughIndex = Math.min(index, chain.position().index);
  return throughIndex > 0 && termMarks?.agreesWith(chain.terms, throughIndex) === false;
}

/** Reads the whole log. Throws DiskError. */
export function compareWithLog(
  database: VerifiedDatabase,
  disk: Disk,
  walDirectory: string,
): Comparison {
  const log = verifyLog(disk, walDirectory);
  if (log.verdict === "damaged")
    return unusable(`this member's ${describeLogDamage(log.finding!)}`);
  const { index, term, termMarks, members, removed, release } = database;
  const throughIndex = Math.min(index, log.hardState.commit, log.lastIndex);
  const dataAt = (at: number): Uint8Array | undefined =>
    at < log.firstIndex
      ? undefined
      : runSteps(new LogReader(disk, walDirectory, at - 1).read(at))?.[0]?.data;
  if (termMarks?.contradictsLog(throughIndex, log.termOf(throughIndex), dataAt)) {
    return { kind: "diverged", reason: OTHER_HISTORY };
  }
  if (release.newestCommand > OWN_RELEASE.newestCommand) {
    return unusable(`it requires cairn ${release.version} or later`);
  }
  const { memberId } = log.metadata!;
  if (removed.includes(memberId)) {
    return unusable(`member ${hexId(memberId)} was removed from the cluster`);
  }
  if (!members.some(({ id }) => id === memberId)) {
    return unusable(`it has no record of member ${hexId(memberId)}; it may be out of date`);
  }
  if (index < log.previous.index) {
    return unusable(
      `it ends at entry ${index}, but the log begins after entry ${log.previous.index}`,
    );
  }
  // The database ends after the log, so log entries that it lacks were never committed.
  if (index > log.lastIndex) return { kind: "ahead", log };
  const ownTerm = log.termOf(index);
  if (ownTerm === term) return { kind: "in-log", log };
  const isCommitted = index <= log.hardState.commit;
  // The leader would overwrite this entry of the log.
  if (ownTerm >= 0 && ownTerm < term && !isCommitted) return { kind: "ahead", log };
  return {
    kind: ownTerm >= 0 && isCommitted ? "diverged" : "unusable",
    reason:
      `entry ${index} has term ${term} in that database but term ` +
      `${ownTerm} in the log, so their histories have diverged`,
  };
}

export function unusable(reason: string): Mismatch {
  return { kind: "unusable", reason };
}
