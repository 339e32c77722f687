import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { formatRuns, parseRuns, RUNS_FILE } from "../../base/member-runs.ts";
import type { Member } from "../../server/index.ts";
import { writeTextFile } from "../../storage/index.ts";

/** A member that restarts within its process keeps its programs, and so continues its run. */
let runId: string | null = null;

/** Adds a member to the list of runs. The file is not synced, because a power failure ends its readers too. */
export async function recordRun({ node, state, parts, options }: Member): Promise<void> {
  // After a crash, a member can be ready before it has replayed its whole log.
  if ((await new Promise((done) => parts.reads.wait(done))) !== null) return;
  const path = join(options.dataDirectory, RUNS_FILE);
  runId ??= crypto.getRandomValues(new Uint8Array(8)).toHex();
  try {
    const runs = parseRuns(existsSync(path) ? readFileSync(path, "latin1") : "");
    if (runs.at(-1)?.id === runId) return;
    runs.push({ id: runId, term: node.term(), revision: state.store.revision() });
    writeTextFile(options.disk, `${path}.next`, formatRuns(runs));
    options.disk.rename(`${path}.next`, path);
  } catch (error) {
    // A store on a full disk must still open. Its programs take this run for a part of the previous one.
    options.logger.info("failed to record the start of this member", { error: String(error) });
  }
}
