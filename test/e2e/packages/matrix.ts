/**
 * `npm run packages:matrix`: installs the package with every package manager, loads it with every tool, and prints a table.
 * It needs a registry, from which it installs these tools. Git installs use the last commit.
 *
 * Arguments select the rows whose name contains one of them: `npm run packages:matrix -- "pnpm, git" jest`.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PREVIOUS_VERSION } from "../../../src/base/version.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { PREVIOUS_RELEASE } from "../../support/releases.ts";
import { pack, run } from "./commands.ts";
import { compilers } from "./matrix-compilers.ts";
import { installations } from "./matrix-installations.ts";
import { loaders } from "./matrix-loaders.ts";
import { once } from "./matrix-project.ts";
import { tracers } from "./matrix-tracers.ts";

/** The tracers also run with the package of this release, to tell a regression from a change in a tool. */
const PREVIOUS = { version: PREVIOUS_VERSION, commit: PREVIOUS_RELEASE };

const work = mkdtempSync(join(tmpdir(), "cairn-matrix-"));
const packed = once(() => pack(join(work, "packed")));
const rows = {
  ...installations(work, packed),
  ...loaders(work, packed),
  ...tracers(work, packed),
  ...compilers(work, packed),
};
const previousRows = tracers(
  work,
  once(() => {
    run(work, ["git", "clone", "--no-checkout", repositoryDirectory, "previous"]);
    run(join(work, "previous"), ["git", "checkout", PREVIOUS.commit]);
    return pack(join(work, "previous-packed"), join(work, "previous"));
  }),
);

async function resultOf(check: () => unknown): Promise<string> {
  try {
    await check();
    return "ok";
  } catch (error) {
    console.log(String(error));
    return "FAILED";
  }
}

const words = process.argv.slice(2);
const table = [`| case | result | ${PREVIOUS.version} |`, "|---|---|---|"];
try {
  for (const [name, check] of Object.entries(rows)) {
    if (words.length > 0 && !words.some((word) => name.includes(word))) continue;
    console.log(`\n${name}`);
    const result = await resultOf(check);
    if (result !== "ok") process.exitCode = 1;
    const previous = name in previousRows ? await resultOf(previousRows[name]) : "";
    table.push(`| ${name} | ${result} | ${previous} |`);
  }
} finally {
  rmSync(work, { recursive: true, force: true });
}
if (table.length === 2) throw new Error(`no such row; there are: ${Object.keys(rows).join("; ")}`);
console.log(`\n${table.join("\n")}`);
