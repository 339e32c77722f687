// Lets a test declare what it needs beyond the tools that .ci/portable provides.

import { existsSync } from "node:fs";
import { hasProgram } from "./other-program.ts";

/** Whether this is Linux with a complete /proc, which some sandboxes lack. */
export const isLinux =
  process.platform === "linux" && ["/proc/meminfo", "/proc/self/limits"].every(existsSync);

/** Where helpers look up processes on Linux. .ci/portable hides /proc, and provides neither a Mac's ps nor its lsof. */
export const PROC = process.env.CAIRN_TEST_PROC ?? "/proc";

function isMet(requirement: string): boolean {
  if (requirement === "linux") return isLinux;
  if (requirement === "root") return process.getuid?.() === 0;
  return hasProgram(requirement);
}

/**
 * Returns whether a requirement is missing, and prints which: `test.skipIf(lacks("linux", "curl"))`. A requirement is
 * "linux", which includes GNU's options, "root" or the name of a program. A complete run fails instead of skipping.
 */
export function lacks(...requirements: string[]): boolean {
  const missing = requirements.filter((requirement) => !isMet(requirement));
  if (missing.length > 0) console.log(`skipping tests that need ${missing.join(" and ")}`);
  return missing.length > 0;
}
