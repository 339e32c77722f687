import { hashOf } from "./cache.ts";

export interface Mutant {
  /** Stays the same when other lines of the file change. */
  readonly id: string;
  readonly path: string;
  readonly line: number;
  /** Offset of `original` in the file. */
  readonly offset: number;
  readonly original: string;
  readonly replacement: string;
  /** Number of the probe that records whether a test reaches the mutant. */
  readonly probe: number;
}

export interface MutatedFile {
  readonly path: string;
  readonly hash: string;
  readonly text: string;
  readonly textWithProbes: string;
  readonly mutants: readonly Mutant[];
}

/** Mutators whose replacement can have a lower precedence than the original. */
const NEEDS_PARENTHESES = ["LogicalOperator", "BooleanLiteral"];

/** Converts Stryker's mutants of one file. */
export function toMutants(path: string, text: string, generated): Mutant[] {
  const lines = text.split("\n");
  const lineOffsets = [0];
  for (const line of lines) lineOffsets.push(lineOffsets.at(-1) + line.length + 1);
  const occurrences = new Map<string, number>();
  return generated.map(({ id, location: { start, end }, mutatorName, replacement }) => {
    const offset = lineOffsets[start.line] + start.column;
    const original = text.slice(offset, lineOffsets[end.line] + end.column);
    const change = hashOf(path, lines[start.line], start.column, original, replacement);
    occurrences.set(change, (occurrences.get(change) ?? 0) + 1);
    return {
      id: hashOf(change, occurrences.get(change)),
      path,
      line: start.line + 1,
      offset,
      original,
      replacement: NEEDS_PARENTHESES.includes(mutatorName) ? `(${replacement})` : replacement,
      probe: Number(id),
    };
  });
}

export function mutate(text: string, { offset, original, replacement }: Mutant): string {
  return text.slice(0, offset) + replacement + text.slice(offset + original.length);
}

/** Draws a uniform sample. Ranking by a hash keeps most of the sample when the source changes. */
export function sample(mutants: readonly Mutant[], size: number, seed: number): Mutant[] {
  return mutants
    .map((mutant) => ({ mutant, rank: hashOf(seed, mutant.id) }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .slice(0, size)
    .map(({ mutant }) => mutant);
}
