/** Checks of `doctor` and their findings. */
import { withRollbackWarning } from "../../base/rollback-warning.ts";

export interface Finding {
  /**
   * "fault": already causes harm. "risk": will cause harm later, or after one more failure, unless the operator acts.
   * "note": needs no action, and does not change the exit status.
   */
  readonly severity: "fault" | "risk" | "note";
  /** Description in one sentence, with numbers. */
  readonly what: string;
  /** Remedy: a command to run, or a change to make. */
  readonly remedy: string;
}

/**
 * Check of collected facts. If its facts are missing, it finds nothing; another check reports the
 * missing facts.
 */
export interface Check<Facts> {
  readonly name: string;
  readonly question: string;
  readonly look: (facts: Facts) => readonly Finding[];
}

export interface NamedFinding extends Finding {
  readonly check: string;
}

export function findingsOf<Facts>(checks: readonly Check<Facts>[], facts: Facts): NamedFinding[] {
  const found = checks.flatMap(({ name, look }) =>
    look(facts).map((finding) => ({ check: name, ...finding })),
  );
  return ["fault", "risk", "note"].flatMap((each) =>
    found.filter(({ severity }) => severity === each),
  );
}

export function needsAction<Found extends Finding>(
  finding: Found,
): finding is Found & { readonly severity: "fault" | "risk" } {
  return finding.severity !== "note";
}

export function withWarnings<Found extends Finding>(finding: Found): Found {
  return { ...finding, remedy: withRollbackWarning(finding.remedy) };
}
