// The release whose chart the current one must be able to upgrade.

import { renameSync } from "node:fs";
import { join } from "node:path";
import { extractRelease, releasedProgram } from "../../support/released-program.ts";
import { PREVIOUS_RELEASE } from "../../support/releases.ts";
import { CHART, writeParentChart } from "./render.ts";

export function previousProgram(): string {
  const program = releasedProgram(PREVIOUS_RELEASE);
  if (program === null) throw new Error(`this clone lacks the commit ${PREVIOUS_RELEASE}`);
  return program;
}

/** Writes the charts `previous/chart` and `parent` into a directory. */
export function writeOtherCharts(directory: string): void {
  const previous = join(directory, "previous");
  extractRelease(PREVIOUS_RELEASE, ["deploy/helm/cairn"], previous);
  renameSync(join(previous, "deploy", "helm", "cairn"), join(previous, "chart"));
  writeParentChart(join(directory, "parent"), CHART);
}
