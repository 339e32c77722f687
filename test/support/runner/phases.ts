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
/** This helper starts a member, but runs the commands in the test's own process. */
const CONTROL_MEMBER = /testing\/control-member/;

function testsProcesses(path: string, source: string): boolean {
  return (
    PROCESS_FOLDER.test(path) ||
    [PROCESS_HELPER, PROCESS_CALL, NEEDS_PROGRAM].some((pattern) => pattern.test(source))
  );
}

/** Only the second phase has the executable. A member takes several times as long to start from the source. */
export function phaseOf(path: string, source: string): string {
  const startsProcesses = testsProcesses(path, source) || CONTROL_MEMBER.test(source);
  return startsProcesses ? "processes" : "deterministic";
}

/** Returns the test files of a phase. With filters, a path must contain one of them. It must not contain `excluded`. */
export function findTestFiles(
  root: string,
  phase: string,
  filters: readonly string[],
  excluded?: string,
): string[] {
  return matchingFiles(root, filters)
    .filter((path) => excluded === undefined || !`./${path}`.includes(excluded))
    .filter((path) => phaseOf(path, readFileSync(join(root, path), "utf8")) === phase);
}

/** Returns the test files that run the code under test in their own process. */
export function findInProcessTests(root: string, filters: readonly string[]): string[] {
  return matchingFiles(root, filters).filter(
    (path) => !testsProcesses(path, readFileSync(join(root, path), "utf8")),
  );
}

function matchingFiles(root: string, filters: readonly string[]): string[] {
  return [...new Bun.Glob("{build,examples,src,test}/**/*.test.{ts,tsx,js,mjs}").scanSync(root)]
    .map((path) => path.replaceAll("\\", "/"))
    .filter((path) => filters.length === 0 || filters.some((each) => `./${path}`.includes(each)))
    .sort();
}
