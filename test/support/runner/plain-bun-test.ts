// Does for a plain `bun test` what main.ts does before it starts the tests.
import { setDefaultTimeout } from "bun:test";
import { readFileSync } from "node:fs";
import { relative } from "node:path";
import { buildIfOutdated } from "../cairn-command.ts";
import { TEST_MS } from "../limits.ts";
import { repositoryDirectory } from "../reference.ts";
import { phaseOf } from "./phases.ts";

/**
 * Bun resets the default timeout after each file (oven-sh/bun#43787), and has no hook that runs before the next one is
 * loaded. A plugin is called at that point, to resolve the file's path.
 */
export function prepareEachFile(): void {
  Bun.plugin({
    name: "prepare test files",
    setup(build) {
      build.onResolve({ filter: /\.test\.(ts|mjs)$/ }, ({ path, importer }) => {
        if (importer === "") prepare(path);
      });
    },
  });
}

function prepare(path: string): void {
  setDefaultTimeout(TEST_MS);
  // The workers of --parallel would overwrite each other's builds.
  if (process.env.JEST_WORKER_ID !== undefined) return;
  const file = relative(repositoryDirectory, path).replaceAll("\\", "/");
  if (phaseOf(file, readFileSync(path, "utf8")) === "processes") buildIfOutdated();
}
