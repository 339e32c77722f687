// Chooses the tests to run against each mutant, and saves the results.

import type { Cache } from "./cache.ts";
import type { Mutant } from "./mutant.ts";
import type { Sandbox } from "./sandbox.ts";
import { nearestFirst, type TestFile } from "./test-files.ts";

export type Outcome = "killed" | "survived" | "unfinished" | "unreached";

interface Result {
  /** Hashes of the tests that pass with the mutant. */
  readonly passed: string[];
  readonly killer?: string;
  readonly failure?: string;
}

export class MutantRunner {
  readonly #sandbox: Sandbox;
  readonly #tests: readonly TestFile[];
  readonly #results: Cache<Result>;
  /** Counts for each pair of a source file and a test. */
  readonly #scores = new Map<string, { kills: number; runs: number }>();

  constructor(sandbox: Sandbox, tests: readonly TestFile[], results: Cache<Result>) {
    this.#sandbox = sandbox;
    this.#tests = tests;
    this.#results = results;
  }

  async run(mutant: Mutant, budgetMs: number): Promise<Outcome> {
    const { passed, killer } = this.#results.get(mutant.id) ?? { passed: [] };
    if (killer !== undefined) return "killed";
    let outcome: Outcome = "unreached";
    let remainingMs = budgetMs;
    for (const group of nearestFirst(this.#tests, mutant.path)) {
      for (const { test, costMs, score } of await this.#candidates(group, mutant)) {
        if (outcome === "unreached") outcome = "survived";
        if (costMs > remainingMs) {
          if (!passed.includes(test.hash)) outcome = "unfinished";
          continue;
        }
        // Earlier runs count too, so that resuming does not spend the budget again.
        remainingMs -= costMs;
        if (passed.includes(test.hash)) continue;
        const failure = await this.#sandbox.failureWith(test, mutant);
        score.runs++;
        if (failure !== null) {
          score.kills++;
          this.#results.set(mutant.id, { passed, killer: test.path, failure });
          return "killed";
        }
        passed.push(test.hash);
        this.#results.set(mutant.id, { passed });
      }
    }
    return outcome;
  }

  /** Returns the tests that reach the mutant, ordered by their expected CPU time per kill. */
  async #candidates(tests: readonly TestFile[], mutant: Mutant) {
    const candidates = [];
    for (const test of tests) {
      const costMs = await this.#sandbox.costMs(test, mutant);
      if (costMs === null) continue;
      const key = `${mutant.path} ${test.path}`;
      const isOwnTest = test.path.startsWith(mutant.path.replace(/ts$/, ""));
      const score = this.#scores.get(key) ?? { kills: isOwnTest ? 2 : 0.5, runs: 2 };
      this.#scores.set(key, score);
      candidates.push({ test, costMs, score, rank: (costMs * score.runs) / score.kills });
    }
    return candidates.sort((a, b) => a.rank - b.rank);
  }
}
