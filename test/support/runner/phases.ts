// Divides the test files into phases, so that members with real timeouts never compete with simulators for the CPU.
// The first phase needs no optional program, so CI installs those meanwhile.

import { readFileSync } from "node:fs";
import { join } from "node:path";

export const PHASES = ["deterministic", "processes"];

const PROCESS_FOLDER = /^(examples|test\/(e2e|conformance|soak))\//;
const PROCESS_HELPER =
  /support\/(cairn-command|cluster\/|member-process|reference-etcd|run-program|server-process)/;
const PROCESS_CALL = /\b(Bun\.which|hasProgram|referenceProgram)\(/;
const NEEDS_PROGRAM = /\bneeds\((\s*"[^"]+",)*\s*"(?!linux"|root"|POSIX")[^" ]+"/;

export function phaseOf(path: string, source: string): string {
  const startsProcesses =
    PROCESS_FOLDER.test(path) ||
    [PROCESS_HELPER, PROCESS_CALL, NEEDS_PROGRAM].some((pattern) => pattern.test(source));
  return startsProcesses ? "processes" : "deterministic";
}

/** Returns the test files of a phase. With filters, a path must contain one of them. It must not contain `excluded`. */
export function findTestFiles(
  root: string,
  phase: string,
  filters: readonly string[],
  excluded?: string,
): string[] {
  const matches = (path: string) =>
    (filters.length === 0 || filters.some((filter) => `./${path}`.includes(filter))) &&
    (excluded === undefined || !`./${path}`.includes(excluded));
  return [...new Bun.Glob("{build,examples,src,test}/**/*.test.{ts,tsx,js,mjs}").scanSync(root)]
    .map((path) => path.replaceAll("\\", "/"))
    .filter(matches)
    .filter((path) => phaseOf(path, readFileSync(join(root, path), "utf8")) === phase)
    .sort();
}
