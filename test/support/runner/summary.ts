// The last lines of `npm test`.

import { hasCommit } from "../released-program.ts";
import type { TestResult } from "./report.ts";

const FIRST_RELEASE = "d3016ac";

/** Returns whether a complete run may lack a requirement, because no installation provides it. */
function isOptional(requirement: string): boolean {
  if (requirement.startsWith("commit ")) return !hasCommit(FIRST_RELEASE);
  return ["CAIRN_REFUSALS_OF_ETCD", "ext4 or XFS", "control groups"].includes(requirement);
}

/** Removes the tests that a pattern in `bunFlags` has left out, because Bun reports them as skipped. */
export function selectedResults(results: readonly TestResult[], bunFlags: readonly string[]) {
  if (!bunFlags.some((flag) => /^(-t|--test-name-pattern)/.test(flag))) return results;
  return results.filter(
    ({ name, outcome }) => outcome !== "skipped" || / \[(long\]|needs )/.test(name),
  );
}

/** Counts the results. A skipped test counts as failed if it has no mark, or if a complete run should have run it. */
export function summarize(results: readonly TestResult[], isComplete: boolean) {
  const counts = { passed: 0, failed: 0, long: 0, lacking: 0 };
  const allMissing = new Set<string>();
  const lines: string[] = [];
  for (const { file, name, outcome } of results) {
    const missing = name.match(/ \[needs ([^\]]+)\]/)?.[1].split(", ");
    if (outcome !== "skipped") {
      counts[outcome]++;
      if (outcome === "failed") lines.push(`failed: ${file}: ${name}`);
    } else if (!isComplete && name.includes(" [long]")) {
      counts.long++;
    } else if (missing !== undefined && (!isComplete || missing.every(isOptional))) {
      counts.lacking++;
      if (isComplete) lines.push(`skipped on purpose: ${file}: ${name}`);
      else for (const requirement of missing) allMissing.add(requirement);
    } else {
      counts.failed++;
      lines.push(`skipped unexpectedly: ${file}: ${name}`);
    }
  }
  const { passed, failed, long, lacking } = counts;
  if (results.length === 0) lines.push("failed: no test was found");
  if (long > 0) lines.push(`${long} skipped as long. To run them: CAIRN_SHARE=1 npm test`);
  if (allMissing.size > 0) {
    lines.push(
      `${lacking} skipped for lack of: ${[...allMissing].sort().join(", ")}.`,
      "  To run them: `npm run fetch-reference` downloads etcd, and .ci/run installs all programs.",
    );
  }
  lines.push(`tests: ${passed} passed, ${failed} failed, ${long + lacking} skipped`);
  return { lines, hasFailed: failed > 0 || results.length === 0 };
}
