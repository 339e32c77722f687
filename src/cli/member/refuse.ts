/** Reports that the member cannot start, and returns the exit code. */
import { createLogger, type RootLogger } from "../../io/bun/log/index.ts";
import type { ConfigProblem, Notice } from "../../member/settings/index.ts";
import { shownArguments } from "./shown-arguments.ts";
import { usageText } from "./usage.ts";

export const EXIT_OK = 0;
export const EXIT_FAILED = 1;
const EXIT_USAGE = 2;

/** Reports a problem as JSON on stderr, because the member's own log is not open yet. */
export function refuse(
  problem: ConfigProblem,
  notices: readonly Notice[],
  args: readonly string[],
): number {
  switch (problem.kind) {
    case "usage":
      process.stderr.write(`${problem.message}\n${usageText()}`);
      return EXIT_USAGE;
    case "panic":
      process.stderr.write(`panic: ${problem.message}\n`);
      return EXIT_USAGE;
    case "plain":
      process.stderr.write(`${problem.message}\n`);
      return EXIT_FAILED;
  }
  const log = createLogger({ level: "info", format: "json", outputs: ["stderr"] });
  sayNotices(log, notices);
  if (problem.kind === "conflict") {
    log.fatal(problem.message, problem.fields);
    return EXIT_FAILED;
  }
  log.info("Running: ", { args: [process.argv0, ...shownArguments(args)] });
  if (problem.kind === "start") return failStart(log, problem.message);
  log.warn("failed to verify flags", { error: problem.message, ...problem.fields });
  return EXIT_FAILED;
}

export function sayNotices(log: RootLogger, notices: readonly Notice[]): void {
  for (const { level, message, fields } of notices) log[level](message, fields);
}

/**
 * Reports valid settings with which the member cannot start. The second message is misleading, but
 * tools look for it.
 */
export function failStart(log: RootLogger, why: string): number {
  log.warn("failed to start etcd", { error: why });
  log.fatal("discovery failed", { error: why });
  return EXIT_FAILED;
}
