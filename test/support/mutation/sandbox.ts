// Runs test files on copies of the source: with probes, with a mutant, or unchanged.

import { existsSync, readFileSync, rmSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { ChangedSource } from "../../../src/io/testing/changed-source.ts";
import type { Cache } from "./cache.ts";
import { type Mutant, type MutatedFile, mutate } from "./mutant.ts";
import { limitsFor, runTest, UNMUTATED_LIMITS, type Usage } from "./run-test.ts";
import type { TestFile } from "./test-files.ts";

interface Coverage {
  readonly usage: Usage;
  /** Numbers of the reached probes, by the hash of their file. */
  readonly probes: Record<string, number[]>;
}

const COPIED = ["test", "docs", "deploy", "examples", "tsconfig.json", "README.md", "CHANGELOG.md"];

export class Sandbox {
  readonly #plain = new ChangedSource(COPIED);
  readonly #probed = new ChangedSource(COPIED);
  readonly #files = new Map<string, MutatedFile>();
  readonly #cache: Cache<Coverage>;
  readonly #coverage = new Map<TestFile, Coverage>();
  /** Tests that have passed without a mutant in this run. */
  readonly #verified = new Set<TestFile>();
  readonly directory = this.#plain.directory;
  cpuMs = 0;

  constructor(cache: Cache<Coverage>) {
    this.#cache = cache;
  }

  add(file: MutatedFile): void {
    this.#files.set(file.path, file);
    this.#probed.apply([
      { file: relative("src", file.path), from: file.text, to: file.textWithProbes },
    ]);
  }

  /** Returns the usual CPU time of a test, or null if the test does not reach the mutant. */
  async costMs(test: TestFile, mutant: Mutant): Promise<number | null> {
    const { hash } = this.#files.get(mutant.path);
    let coverage = this.#coverage.get(test) ?? this.#cache.get(test.hash);
    if (coverage?.probes[hash] === undefined) coverage = await this.#record(test, coverage);
    this.#coverage.set(test, coverage);
    return coverage.probes[hash].includes(mutant.probe) ? coverage.usage.cpuMs : null;
  }

  /** Returns how a test that reaches the mutant fails with it, or null if it passes. */
  async failureWith(test: TestFile, mutant: Mutant): Promise<string | null> {
    let { failure } = await this.#runMutant(test, mutant);
    // A survivor meets hundreds of distant tests, so even a rare flaky failure would distort the rate.
    const isDistant = !test.path.startsWith(`${dirname(mutant.path)}/`);
    if (failure !== null && isDistant) ({ failure } = await this.#runMutant(test, mutant));
    if (failure !== null && !this.#verified.has(test)) {
      const unmutated = await this.#run(this.#plain, test, UNMUTATED_LIMITS);
      if (unmutated.failure !== null) throw new Error(`${test.path} fails without a mutant`);
      this.#verified.add(test);
    }
    return failure;
  }

  remove(): void {
    this.#plain.remove();
    this.#probed.remove();
  }

  async #runMutant(test: TestFile, mutant: Mutant) {
    const from = this.#files.get(mutant.path).text;
    const to = mutate(from, mutant);
    // This throws on a syntax error, which would otherwise count as a kill.
    new Bun.Transpiler({ loader: "ts" }).scan(to);
    using _ = this.#plain.apply([{ file: relative("src", mutant.path), from, to }]);
    return await this.#run(this.#plain, test, limitsFor(this.#coverage.get(test).usage));
  }

  async #record(test: TestFile, earlier?: Coverage): Promise<Coverage> {
    const output = join(this.#probed.directory, "probes.json");
    rmSync(output, { force: true });
    const preload = "--preload=./test/support/mutation/save-probes.ts";
    const { failure, usage } = await this.#run(this.#probed, test, UNMUTATED_LIMITS, [preload]);
    const probes = { ...earlier?.probes };
    for (const { hash } of this.#files.values()) probes[hash] = [];
    if (failure !== null) {
      console.error(`${test.path} is left out, because it fails without a mutant`);
      return { usage, probes };
    }
    this.#verified.add(test);
    // There is no output if all tests of the file were skipped.
    if (existsSync(output)) Object.assign(probes, JSON.parse(readFileSync(output, "utf8")));
    return this.#cache.set(test.hash, { usage, probes });
  }

  async #run(source: ChangedSource, test: TestFile, limits: Usage, flags?: string[]) {
    const run = await runTest(source.directory, test.path, limits, flags);
    this.cpuMs += run.usage.cpuMs;
    return run;
  }
}
