import { hexId } from "../../../base/hex-id.ts";
import { DivergenceRecords } from "../../install/divergence-records.ts";
import { inspect } from "./inspect.ts";
import { RepairProblem } from "./repair-problem.ts";
import { DISCARD_HISTORY_ADVICE, type RepairParts, replaceDatabase } from "./replace-database.ts";
import { replaceMember, resumeReplacement } from "./replace-member.ts";
import { reportLines } from "./report.ts";

/** Replaces the part that is corrupt, or the one that `replace` names. Throws RepairProblem, DiskError. */
export async function repairMember(
  parts: RepairParts,
  replace: string,
  name: string,
): Promise<void> {
  if (await resumeReplacement(parts)) return;
  const inspection = inspect(parts.disk, parts.paths);
  for (const line of reportLines(parts.paths, inspection)) parts.say(line);
  const { damaged } = inspection;
  if (damaged === "log" || replace === "member") {
    if (replace === "database") {
      throw new RepairProblem(
        "the write-ahead log is corrupt, so replacing only the database would not repair the member",
      );
    }
    const diverged = new DivergenceRecords(parts.disk, parts.paths.dataDirectory).peers();
    if (replace === "" && diverged.length > 0) {
      throw new RepairProblem(
        `this member's history has diverged from that of members ${diverged.map(hexId).join(", ")}; ` +
          DISCARD_HISTORY_ADVICE,
      );
    }
    await replaceMember(parts, inspection, name);
    return;
  }
  if (damaged === "nothing" && replace === "") return;
  await replaceDatabase(parts, inspection);
  const after = inspect(parts.disk, parts.paths);
  for (const line of reportLines(parts.paths, after)) parts.say(line);
  if (after.damaged !== "nothing") throw new RepairProblem(`still damaged: ${after.reason}`);
}
