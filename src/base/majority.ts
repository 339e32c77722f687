/** Returns the smallest number that is more than half of `count`. Any two sets of that size overlap. */
export function majorityOf(count: number): number {
  return (count >> 1) + 1;
}
