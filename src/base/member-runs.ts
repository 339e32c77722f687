/**
 * The list of the latest members that `open` has run in a directory. It tells a program whether the next member
 * continues the store that it knows, or a restored copy. File times cannot, because `touch` changes them too.
 */

export const RUNS_FILE = "member/runs";
const RUNS_MAX = 64;

export interface StoreRun {
  readonly id: string;
  /** Term and revision of the store before the member served its first client. */
  readonly term: number;
  readonly revision: number;
}

export function parseRuns(text: string): StoreRun[] {
  return Array.from(text.matchAll(/^(\w+) (\d+) (\d+)\n/gm), ([, id, term, revision]) => ({
    id: id!,
    term: Number(term),
    revision: Number(revision),
  }));
}

export function formatRuns(runs: readonly StoreRun[]): string {
  return runs
    .slice(-RUNS_MAX)
    .map(({ id, term, revision }) => `${id} ${term} ${revision}\n`)
    .join("");
}

/** Returns whether the store still has everything that a program has seen since the run `known`. */
export function continuesRun(
  runs: readonly StoreRun[],
  known: StoreRun,
  seenRevision: number,
): boolean {
  const at = runs.findIndex(({ id }) => id === known.id);
  // A copy without a list leaves the old one in place, and a copy of an open store has the known run.
  const isLater = ({ term, revision }: StoreRun): boolean =>
    term > known.term && revision >= seenRevision;
  return at >= 0 && runs.slice(at + 1).every(isLater);
}
