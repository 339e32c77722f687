/**
 * Prevents a member from starting while `cairn util repair` replaces it, which a file in the data
 * directory marks. Otherwise a start would find no data and could create a member unknown to the
 * cluster.
 */
import type { Disk } from "../../io/index.ts";
import { StartProblem } from "./start-problem.ts";

export const UNFINISHED_REPAIR_FILE = "repair-under-way.json";

/** Throws StartProblem if a repair was begun and not finished. */
export function refuseUnfinishedRepair(disk: Disk, dataDirectory: string): void {
  const path = `${dataDirectory}/${UNFINISHED_REPAIR_FILE}`;
  if (!disk.exists(path)) return;
  throw new StartProblem(
    `a repair of this member was interrupted (${path}): run \`cairn util repair --from-peers\` again`,
  );
}
