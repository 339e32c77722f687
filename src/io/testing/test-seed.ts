/**
 * The first seed of every random test. It is the same in every run, so that a failure tells of a
 * change and not of luck. `CAIRN_SEED=n` names another, and `CAIRN_SEED=new` draws one, as the
 * commands that hunt for faults do.
 */
export const testSeed = readSeed();

function readSeed(): number {
  const named = process.env.CAIRN_SEED || "1";
  const seed =
    named === "new" ? crypto.getRandomValues(new Uint32Array(1))[0]! >>> 1 : Number(named);
  if (!Number.isSafeInteger(seed)) throw new Error(`CAIRN_SEED is a whole number, not ${named}`);
  // Later readers of the variable, in this process or in one that a test starts, get the same seed.
  process.env.CAIRN_SEED = String(seed);
  return seed;
}

/**
 * Fraction of the cases that long tests try: of random runs, and of places where something may happen.
 * `CAIRN_SHARE=1` tries all of them.
 */
export const testShare = Number(process.env.CAIRN_SHARE || 0.125);

/** Returns the number of runs for a random test that has `count` in the full suite. */
export function runs(count: number): number {
  return Math.ceil(count * testShare);
}

/** Returns whether this run of the tests tries the case with this number. */
export function isTried(index: number): boolean {
  return (index + testSeed) % Math.round(1 / testShare) === 0;
}

/** Runs a random test with `count` seeds in a row; its error names the seed that repeats it. */
export function forEachSeed(count: number, run: (seed: number) => void): void {
  for (let seed = testSeed; seed < testSeed + count; seed++) {
    try {
      run(seed);
    } catch (error) {
      throw new Error(`CAIRN_SEED=${seed} repeats this: ${error}`, { cause: error });
    }
  }
}
