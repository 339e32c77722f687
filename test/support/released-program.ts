// Programs of earlier releases, built out of the git history. They stay below .reference, so that a clone builds each
// of them once.

import { existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { repositoryDirectory } from "./reference.ts";

const SOURCES = ["src", "build", "package.json", "tsconfig.json", "bunfig.toml"];
const releases = join(repositoryDirectory, ".reference", "releases");

/** Returns whether the program of a commit is already built or can be built from this clone. */
export function hasRelease(commit: string): boolean {
  const isBuilt = existsSync(join(releases, commit, "cairn"));
  return isBuilt || succeeds(["git", "cat-file", "-e", `${commit}^{commit}`]);
}

/** The program that a commit builds; null where this clone does not have the commit. */
export function releasedProgram(commit: string): string | null {
  const program = join(releases, commit, "cairn");
  if (existsSync(program)) return program;
  if (!hasRelease(commit)) return null;
  const sources = join(releases, `${commit}.${process.pid}`);
  mkdirSync(sources, { recursive: true });
  try {
    const archive = join(sources, "sources.tar");
    run(["git", "archive", `--output=${archive}`, commit, ...SOURCES]);
    run(["tar", "-xf", archive, "-C", sources]);
    symlinkSync(join(repositoryDirectory, "node_modules"), join(sources, "node_modules"));
    run([process.execPath, join(sources, "build", "compile.ts")]);
    mkdirSync(join(releases, commit), { recursive: true });
    renameSync(join(sources, "dist", "cairn"), program);
  } finally {
    rmSync(sources, { recursive: true, force: true });
  }
  return program;
}

function run(cmd: readonly string[]): void {
  const { exitCode, stderr } = Bun.spawnSync([...cmd], { cwd: repositoryDirectory });
  if (exitCode !== 0) throw new Error(`${cmd.join(" ")}: ${stderr}`);
}

function succeeds(cmd: readonly string[]): boolean {
  return Bun.spawnSync([...cmd], { cwd: repositoryDirectory }).exitCode === 0;
}
