import type { Mutant } from "./mutant.ts";
import type { Outcome } from "./mutant-runner.ts";

const CODE_LENGTH_MAX = 70;

function shorten(code: string): string {
  const line = code.replace(/\s+/g, " ");
  return line.length > CODE_LENGTH_MAX ? `${line.slice(0, CODE_LENGTH_MAX)}…` : line;
}

export function formatMutant(mutant: Mutant, outcome: Outcome): string {
  const change = `${shorten(mutant.original)} → ${shorten(mutant.replacement)}`;
  return `${mutant.path}:${mutant.line} ${mutant.id} ${outcome}: ${change}`;
}

export function formatRate(name: string, outcomes: readonly Outcome[]): string {
  if (outcomes.length === 0) return `${name}: no mutants`;
  const { killed = [], ...others } = Object.groupBy(outcomes, (outcome) => outcome);
  const percent = ((100 * killed.length) / outcomes.length).toFixed(1);
  const rest = Object.entries(others).map(([outcome, { length }]) => `, ${length} ${outcome}`);
  return `${name}: ${killed.length} of ${outcomes.length} killed (${percent} %)${rest.join("")}`;
}

/** Lists the line numbers of the mutants, with one row for each file. */
export function formatLines(mutants: readonly Mutant[]): string {
  return [...Map.groupBy(mutants, ({ path }) => path)]
    .map(([path, inFile]) => `${path}: ${[...new Set(inFile.map(({ line }) => line))].join(" ")}`)
    .join("\n");
}
