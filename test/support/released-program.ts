// Programs of earlier releases, built out of the git history. They stay below .reference, so that a clone builds each
// of them once.

import { existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { repositoryDirectory } from "./reference.ts";

export const SOURCES = ["src", "build", "package.json", "tsconfig.json", "bunfig.toml"];
const releases = join(repositoryDirectory, ".reference", "releases");

/**
 * Returns the program that a commit builds, or null if this clone does not have the commit. The first call blocks for
 * seconds, so a file with concurrent tests makes it before they start.
 */
export function releasedProgram(commit: string): string | null {
  const program = join(releases, commit, "cairn");
  if (existsSync(program)) return program;
  if (!hasCommit(commit)) return null;
  const sources = join(releases, `${commit}.${process.pid}`);
  try {
    extractRelease(commit, SOURCES, sources);
    run([process.execPath, join(sources, "build", "compile.ts")]);
    mkdirSync(join(releases, commit), { recursive: true });
    renameSync(join(sources, "dist", "cairn"), program);
  } finally {
    rmSync(sources, { recursive: true, force: true });
  }
  return program;
}

/** Writes paths of a commit into a directory, in which they can import this clone's packages. */
export function extractRelease(commit: string, paths: readonly string[], directory: string): void {
  mkdirSync(directory, { recursive: true });
  const archive = join(directory, "sources.tar");
  run(["git", "archive", `--output=${archive}`, commit, ...paths]);
  run(["tar", "-xf", archive, "-C", directory]);
  symlinkSync(join(repositoryDirectory, "node_modules"), join(directory, "node_modules"));
}

/** Returns whether this clone has a commit, which a shallow one may lack. */
export function hasCommit(commit: string): boolean {
  return succeeds(["git", "cat-file", "-e", `${commit}^{commit}`]);
}

function run(cmd: readonly string[]): void {
  const { exitCode, stderr } = Bun.spawnSync([...cmd], { cwd: repositoryDirectory });
  if (exitCode !== 0) throw new Error(`${cmd.join(" ")}: ${stderr}`);
}

function succeeds(cmd: readonly string[]): boolean {
  return Bun.spawnSync([...cmd], { cwd: repositoryDirectory }).exitCode === 0;
}
