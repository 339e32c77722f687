/** Copies the database and the log of a stopped member into another data directory. */
import { listContents } from "../../io/index.ts";
import { isEtcdLog } from "../../migrate/index.ts";
import { discardLostCommitOfCopy } from "../start/lost-commit.ts";
import { databaseProblem } from "./check-database.ts";
import { loggerOf } from "./command-log.ts";
import { copyFile } from "./copy-bytes.ts";
import type { ExportParts } from "./export/export-member.ts";
import { inspect } from "./repair/inspect.ts";
import { RepairProblem } from "./repair/repair-problem.ts";
import { writeMemberCopy } from "./unfinished-output.ts";

/** Throws RepairProblem, DiskError. */
export function backUpMember(parts: ExportParts): void {
  const { disk, log, source, target } = parts;
  writeMemberCopy(disk, target.dataDirectory, (output) => {
    for (const directory of ["snapshotDirectory", "walDirectory"] as const) {
      const [from, to] = [source[directory], target[directory]];
      output.makeDirectory(to);
      for (const name of listContents(disk, from)) {
        if (disk.isDirectory(`${from}/${name}`)) continue;
        copyFile(parts, output, `${from}/${name}`, `${to}/${name}`);
      }
      disk.syncDirectory(to);
    }
    disk.syncDirectory(target.memberDirectory);
    const logger = loggerOf(log);
    discardLostCommitOfCopy({ disk, logger }, target.databasePath, target.walDirectory);
    const problem = startProblem(parts);
    if (problem !== null)
      throw new RepairProblem(`no member could start from the copy: ${problem}`);
  });
}

/** Checks the copy instead of the source, which also covers errors in copying it. */
function startProblem({ disk, target }: ExportParts): string | null {
  if (isEtcdLog(disk, target.walDirectory)) return databaseProblem(disk, target.databasePath);
  const { damaged, reason, recoversAtStart } = inspect(disk, target);
  return damaged === "nothing" || recoversAtStart ? null : reason;
}
