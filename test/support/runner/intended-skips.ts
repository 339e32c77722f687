// The only tests that a complete run may skip. Any other skipped test, such as one whose program is missing, fails it.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryDirectory } from "../reference.ts";
import { hasCommit } from "../released-program.ts";
import type { TestResult } from "./report.ts";

const FIRST_RELEASE = "d3016ac";
const BUILDS_A_RELEASE = /\b(hasRelease|hasCommit)\(/;

const INTENDED_SKIPS = [
  {
    file: "test/e2e/cluster/cluster-refusals.test.ts",
    name: /^a cluster of etcd refuses/,
    reason: "it tests etcd, not cairn",
  },
  {
    file: "src/io/bun/free-space.test.ts",
    name: /shrinks in steps/,
    reason: "the temporary directory is on neither ext4 nor XFS",
  },
];

/** Returns why a complete run may skip this test, or null if it may not. */
export function skipReason({ file, name }: TestResult): string | null {
  const intended = INTENDED_SKIPS.find((skip) => skip.file === file && skip.name.test(name));
  if (intended !== undefined) return intended.reason;
  const source = readFileSync(join(repositoryDirectory, file), "utf8");
  return BUILDS_A_RELEASE.test(source) && !hasCommit(FIRST_RELEASE)
    ? "this checkout lacks the git history from which earlier releases are built"
    : null;
}
