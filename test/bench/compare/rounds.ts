/** Repeats the rounds that the hypervisor has disturbed, by a rule that does not look at their figures. */
import type { Figures } from "./load.ts";

export const WITHHELD_PERCENT_MAX = 5;
/** Number of repeats that one measurement may have, over all of its rounds. */
export const REPEATS_MAX = 2;

export type Store = "etcd" | "cairn" | "aot";

export interface Round extends Partial<Record<Store, Figures>> {
  /** Share of the requested CPU time that the hypervisor withheld. */
  readonly withheldPercent: number;
  readonly isDiscarded?: boolean;
}

/** Returns all rounds in the order in which they ran. All but the `count` least disturbed ones are discarded. */
export async function runRounds(count: number, run: () => Promise<Round>): Promise<Round[]> {
  const rounds: Round[] = [];
  const quietCount = () => rounds.filter((round) => !isDisturbed(round)).length;
  while (quietCount() < count && rounds.length < count + REPEATS_MAX) rounds.push(await run());
  const kept = rounds.toSorted((a, b) => a.withheldPercent - b.withheldPercent).slice(0, count);
  return rounds.map((round) => (kept.includes(round) ? round : { ...round, isDiscarded: true }));
}

export function isDisturbed({ withheldPercent }: Round): boolean {
  return withheldPercent > WITHHELD_PERCENT_MAX;
}
