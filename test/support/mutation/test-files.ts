// Finds the test files that can kill mutants, and what they import.

import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { testSeed, testShare } from "../../../src/io/testing/test-seed.ts";
import { isTestSupport } from "../../lint/source-files.ts";
import { findInProcessTests } from "../runner/phases.ts";
import { hashOf } from "./cache.ts";

export interface TestFile {
  readonly path: string;
  /** Changes with the test, its helpers and the cases that it tries. */
  readonly hash: string;
  /** Paths of the files that it imports, directly or indirectly. */
  readonly imports: ReadonlySet<string>;
}

export function findTests(root: string, filters: readonly string[]): TestFile[] {
  const transpiler = new Bun.Transpiler({ loader: "ts" });
  const modules = new Map();
  function moduleAt(path: string) {
    if (!modules.has(path)) {
      const text = readFileSync(join(root, path), "utf8").replace(/^#!.*/, "");
      const imports = transpiler
        .scanImports(text)
        .map((imported) => join(dirname(path), imported.path))
        .filter((imported) => imported.endsWith(".ts") && existsSync(join(root, imported)));
      modules.set(path, { hash: hashOf(text), imports });
    }
    return modules.get(path);
  }
  // The lint rules read the text of the source, so they could fail although the behavior is the same.
  const paths = findInProcessTests(root, filters).filter((path) => !path.startsWith("test/lint/"));
  return paths.map((path) => {
    const imports = new Set([path]);
    for (const file of imports) for (const next of moduleAt(file).imports) imports.add(next);
    const helpers = [...imports].filter((file) => isTestSupport(file) || file.startsWith("test/"));
    const hashes = helpers.map((file) => moduleAt(file).hash);
    return { path, hash: hashOf(path, hashes, testSeed, testShare), imports };
  });
}

/** Groups the tests that import a file: those in its folder, those in each parent folder below `src`, and the rest. */
export function nearestFirst(tests: readonly TestFile[], path: string): TestFile[][] {
  const groups = [];
  let rest = tests.filter(({ imports }) => imports.has(path));
  for (let folder = dirname(path); folder.includes("/"); folder = dirname(folder)) {
    const isInside = (test) => test.path.startsWith(`${folder}/`);
    groups.push(rest.filter(isInside));
    rest = rest.filter((test) => !isInside(test));
  }
  return [...groups, rest];
}
