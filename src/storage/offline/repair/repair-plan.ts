/**
 * Progress file of a member replacement, in the data directory. An interrupted run continues from
 * it, and the member refuses to start until the replacement is complete
 * (storage/start/unfinished-repair.ts).
 */
import * as z from "zod/mini";
import { JSON_ID } from "../../../base/json-ids.ts";
import type { Disk } from "../../../io/index.ts";
import { readJsonFile, removeFile, writeJsonFile } from "../../layout/json-file.ts";
import { UNFINISHED_REPAIR_FILE } from "../../start/unfinished-repair.ts";
import { RepairProblem } from "./repair-problem.ts";

export interface RepairPlan {
  readonly clusterId: bigint;
  /** Id of the member that is removed from the cluster. */
  readonly oldMember: bigint;
  /** Id of the new member; 0n until it is added. */
  readonly newMember: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

const STORED = z.object({
  clusterId: JSON_ID,
  oldMember: JSON_ID,
  newMember: JSON_ID,
  name: z.string(),
  peerUrls: z.array(z.string()),
  isLearner: z.boolean(),
});

export function hasPlan(disk: Disk, dataDirectory: string): boolean {
  return disk.exists(`${dataDirectory}/${UNFINISHED_REPAIR_FILE}`);
}

export function readPlan(disk: Disk, dataDirectory: string): RepairPlan | null {
  try {
    return readJsonFile(disk, dataDirectory, UNFINISHED_REPAIR_FILE, STORED);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new RepairProblem(`${dataDirectory}/${UNFINISHED_REPAIR_FILE} cannot be read`);
  }
}

/** Writes the plan atomically; it is durable when the function returns. */
export function writePlan(disk: Disk, dataDirectory: string, plan: RepairPlan): void {
  writeJsonFile(disk, dataDirectory, UNFINISHED_REPAIR_FILE, plan);
}

export function removePlan(disk: Disk, dataDirectory: string): void {
  removeFile(disk, dataDirectory, UNFINISHED_REPAIR_FILE);
}
