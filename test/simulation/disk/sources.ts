/** Decides from the files alone whether a cluster must heal. */
import { ArchiveProblem } from "../../../src/archive/index.ts";
import { verifyLog } from "../../../src/wal/index.ts";
import type { Bucket } from "../archive/bucket.ts";
import { restore } from "../archive/restores.ts";
import type { Machine } from "../managed/site.ts";
import { PATHS } from "./bad-disk.ts";
import { readDatabase } from "./copies.ts";

/** Returns the last entry in the machine's database, or null if the file is corrupt. */
export function intactIndexOf({ disk }: Machine): number | null {
  const contents = readDatabase(disk!.contents(PATHS.databasePath));
  return typeof contents === "string" ? null : contents.index;
}

/**
 * Returns the source from which all members can heal, or null. A copy that ends before the logs begin is no source,
 * because the writes in between would be lost.
 */
export async function findSource(
  machines: readonly Machine[],
  bucket: Bucket | null,
): Promise<"an intact copy" | "the archive" | null> {
  const logs = machines.map(({ disk }) => verifyLog(disk!, PATHS.walDirectory));
  const reachesAllLogs = (index: number): boolean => {
    let reach = index;
    for (const { previous, hardState } of logs.toSorted(
      (a, b) => a.previous.index - b.previous.index,
    )) {
      if (previous.index > reach) return false;
      reach = Math.max(reach, hardState.commit);
    }
    return true;
  };
  for (const [at, machine] of machines.entries()) {
    // A file that has lost its latest meta page is corrupt if it is now empty, or older than the member's own log.
    const index = intactIndexOf(machine) ?? 0;
    const isCurrent = index > 0 && index >= logs[at]!.previous.index;
    if (isCurrent && reachesAllLogs(index)) return "an intact copy";
  }
  const state = bucket && (await restore(bucket.files, { kind: "newest" }));
  if (state === null || state instanceof ArchiveProblem) return null;
  return reachesAllLogs(state.mark.index) ? "the archive" : null;
}

export function describeDatabase({ disk, name }: Machine): string {
  const contents = readDatabase(disk!.contents(PATHS.databasePath));
  return `${name}: ${typeof contents === "string" ? contents : "intact"}`;
}
