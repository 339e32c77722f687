/** Decides in which figures of a cell one store is clearly worse than another, and prints cells. */
import type { CellResult } from "../../support/faults/judged-cell.ts";

/** Less is better in all of them. */
type Figures = Record<string, number>;

const CALLS = ["put", "largePut", "read", "serializableRead", "newWatch", "grant"];
/** If a member waited for a core for this share of the time, the machine was too busy for the figures to be trusted. */
const DISTURBED_PERCENT = 40;
/** A figure is clearly worse if it exceeds the other one times this factor, plus its margin. */
const FACTOR = 1.25;
/** Elections take a random time, and the client reconnects after a random delay. */
const MARGINS: Figures = {
  putFailedPercent: 8,
  largePutFailedPercent: 10,
  readFailedPercent: 10,
  serializableReadFailedPercent: 10,
  newWatchFailedPercent: 10,
  grantFailedPercent: 10,
  putPauseSeconds: 2,
  largePutPauseSeconds: 2,
  readPauseSeconds: 2,
  leaderWatchLagSeconds: 3,
  plainWatchLagSeconds: 3,
  serializableLagSeconds: 5,
  leaseOverdueSeconds: 5,
  lostLeases: 0,
  recoverySeconds: 5,
};

export function worseFigures(own: Figures, other: Figures, holdSeconds: number): string[] {
  // Nothing can lag while a store takes no writes.
  const extraPause = Math.max(0, (other.putPauseSeconds ?? 0) - (own.putPauseSeconds ?? 0));
  return Object.keys(MARGINS).filter((name) => {
    const [value, limit] = [own[name] ?? 0, (other[name] ?? 0) * FACTOR + MARGINS[name]];
    if (!name.endsWith("LagSeconds")) return value > limit;
    // A lag beyond the hold only shows how long the fault took to inject.
    return Math.min(value, holdSeconds) > limit + extraPause;
  });
}

const COLUMNS = {
  "failed %: put/large/read/serializable/watch/grant": CALLS.map((kind) => `${kind}FailedPercent`),
  "pause s: put/large/read": ["putPauseSeconds", "largePutPauseSeconds", "readPauseSeconds"],
  "lag s: leader watch/plain/serializable": [
    "leaderWatchLagSeconds",
    "plainWatchLagSeconds",
    "serializableLagSeconds",
  ],
  "silent watches: leader/plain": ["leaderWatchSilences", "plainWatchSilences"],
  "leases: lost/kept/overdue s": ["lostLeases", "keptLeases", "leaseOverdueSeconds"],
  "recovery s": ["recoverySeconds"],
};

export const TABLE_HEAD = [
  `| cell | store | ${Object.keys(COLUMNS).join(" | ")} |`,
  "|---".repeat(2 + Object.keys(COLUMNS).length).concat("|"),
].join("\n");

export function tableLine(cell: string, subject: string, figures: Figures): string {
  const columns = Object.values(COLUMNS).map((names) =>
    names.map((name) => figures[name] ?? 0).join(" / "),
  );
  const note = figures.cpuWaitPercent >= DISTURBED_PERCENT ? " (short of CPU time)" : "";
  return `| ${cell} | ${subject}${note} | ${columns.join(" | ")} |`;
}

export function errorLines({ errors }: CellResult): string[] {
  return Object.entries(errors).map(
    ([text, { count, firstSeconds, lastSeconds }]) =>
      `  ${count} times from ${firstSeconds} to ${lastSeconds} s: ${text}`,
  );
}
