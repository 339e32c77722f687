// How tests run cairn: the binary named by CAIRN_BINARY, else the compiled dist/cairn when it is newer
// than every source file, else the sources. One answer for all tests of a run.

import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { repositoryDirectory } from "./reference.ts";

/** The words of `cairn <role>`; etcdctl and etcdutl are the roles `ctl` and `util`. */
export type CairnRole =
  "server" | "ctl" | "util" | "bench" | "check" | "follow" | "cert" | "archive" | "chart";

const roleNames: Readonly<Record<string, CairnRole>> = {
  etcd: "server",
  etcdctl: "ctl",
  etcdutl: "util",
};

/** For comparisons with the real tools. CAIRN_REFERENCE_OUTPUT=3.7 says that the reference is an etcd 3.7. */
export const OUTPUT_OF_REFERENCE = `--output-version=${process.env.CAIRN_REFERENCE_OUTPUT ?? "3.5"}`;

/** Tools of etcd are called by their names, which stand in their messages. */
const toolNames: Partial<Record<CairnRole, string>> = { ctl: "etcdctl", util: "etcdutl" };

/** Program and first words that start cairn in this role; flags follow. */
export function cairnCommand(role: CairnRole): string[] {
  const binary = cairnBinary();
  if (binary === null) {
    return [process.execPath, join(repositoryDirectory, "src", "cli", "main.ts"), role];
  }
  const tool = join(dirname(binary), toolNames[role] ?? "");
  if (toolNames[role] !== undefined && existsSync(tool)) return [tool];
  if (roleNames[basename(binary)] === undefined) return [binary, role];
  const sibling = join(dirname(binary), "cairn");
  return existsSync(sibling) ? [sibling, role] : [binary];
}

let isCompiledFresh: boolean | undefined;

/** The compiled program that tests use, or null when they run the sources. */
export function cairnBinary(): string | null {
  if (process.env.CAIRN_BINARY) return resolve(process.env.CAIRN_BINARY);
  const compiled = join(repositoryDirectory, "dist", "cairn");
  isCompiledFresh ??= existsSync(compiled) && isFresh(compiled);
  return isCompiledFresh ? compiled : null;
}

/** Builds dist/cairn, unless the tests already have a compiled program. */
export function buildIfOutdated(): void {
  if (cairnBinary() !== null) return;
  execFileSync(process.execPath, [join(repositoryDirectory, "build", "compile.ts")]);
  isCompiledFresh = true;
}

function isFresh(program: string): boolean {
  const built = statSync(program).mtimeMs;
  const sources = readdirSync(join(repositoryDirectory, "src"), { recursive: true });
  return sources.every(
    (name) => statSync(join(repositoryDirectory, "src", String(name))).mtimeMs <= built,
  );
}

/** Whether `npm run test:aot` runs the tests, so that CAIRN_BINARY is compiled ahead of time. */
export const isAotUnderTest = process.env.CAIRN_AOT === "1";
