import type { MemberPaths } from "../../../base/member-paths.ts";
import { attempt, type Disk, type DiskFile } from "../../../io/index.ts";
import { RepairProblem } from "./repair-problem.ts";

/** Opens and locks the database file; null if there is none. Throws if the lock cannot be taken. */
export function holdDatabase(disk: Disk, { databasePath }: MemberPaths): DiskFile | null {
  if (!disk.exists(databasePath)) return null;
  const file = disk.open(databasePath);
  let isLocked = false;
  const error = attempt(() => {
    isLocked = file.tryLock();
  });
  if (isLocked) return file;
  file.close();
  if (error !== null)
    throw new RepairProblem(`cannot tell whether a member uses the data: ${error.message}`);
  throw new RepairProblem(`${databasePath} is in use: stop the member first`);
}
