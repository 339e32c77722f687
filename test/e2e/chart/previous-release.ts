// The releases whose charts the current one must be able to upgrade.

import { renameSync } from "node:fs";
import { join } from "node:path";
import { extractRelease, releasedProgram } from "../../support/released-program.ts";
import { CHART, writeParentChart } from "./render.ts";

/** The commit of each version. */
export const PREVIOUS = { "0.3.0": "1a4241d", "0.4.0": "ef3f055" };

export function previousProgram(version: string): string {
  const program = releasedProgram(PREVIOUS[version]);
  if (program === null) throw new Error(`this clone lacks the commit ${PREVIOUS[version]}`);
  return program;
}

/** Writes the charts `VERSION/chart`, `VERSION/parent` and `parent` into a directory. */
export function writeOtherCharts(directory: string): void {
  for (const [version, commit] of Object.entries(PREVIOUS)) {
    const previous = join(directory, version);
    extractRelease(commit, ["deploy/helm/cairn"], previous);
    renameSync(join(previous, "deploy", "helm", "cairn"), join(previous, "chart"));
    writeParentChart(join(previous, "parent"), join(previous, "chart"));
  }
  writeParentChart(join(directory, "parent"), CHART);
}
