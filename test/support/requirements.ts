// What a test may need beyond the tools that .ci/portable provides.

import { existsSync } from "node:fs";
import { hasProgram } from "./other-program.ts";
import { referenceDirectory } from "./reference.ts";
import { hasCommit } from "./released-program.ts";

/** Whether this is Linux with a complete /proc, which some sandboxes lack. */
const isLinux =
  process.platform === "linux" && ["/proc/meminfo", "/proc/self/limits"].every(existsSync);

/** Where helpers look up processes on Linux. .ci/portable hides /proc, and provides neither a Mac's ps nor its lsof. */
export const PROC = process.env.CAIRN_TEST_PROC ?? "/proc";

/**
 * One of the names below, `commit HASH` for an earlier release, or the name of a program. Anything else is an object that
 * says whether it is there, such as `{ "a loop device": existsSync("/dev/loop-control") }`.
 */
export type Requirement = string | Readonly<Record<string, boolean>>;

const NAMED = {
  /** Includes /proc and GNU's options. */
  linux: () => isLinux,
  "a Linux kernel": () => process.platform === "linux",
  POSIX: () => process.platform !== "win32",
  root: () => process.getuid?.() === 0,
  /** The reference, with its etcdctl and etcdutl. */
  etcd: () => referenceDirectory() !== null,
};

function isMet(name: string): boolean {
  if (name.startsWith("commit ")) return hasCommit(name.slice("commit ".length));
  return NAMED[name]?.() ?? hasProgram(name);
}

/** Returns the names of the requirements that this machine does not meet. */
export function missingOf(requirements: readonly Requirement[]): string[] {
  return requirements
    .flatMap((each) => (typeof each === "string" ? [[each, isMet(each)]] : Object.entries(each)))
    .filter(([, isThere]) => !isThere)
    .map(([name]) => name);
}
