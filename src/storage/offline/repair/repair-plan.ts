/**
 * Progress file of a member replacement, in the data directory. An interrupted run continues from
 * it, and the member refuses to start until the replacement is complete
 * (storage/start/unfinished-repair.ts).
 */
import * as z from "zod/mini";
import { utf8, utf8Text } from "../../../base/bytes.ts";
import { parseStored } from "../../../base/stored-json.ts";
import type { Disk } from "../../../io/index.ts";
import { hexId } from "../../../state/cluster/index.ts";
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

const BYTES_MAX = 1 << 16;

const id = z.pipe(
  z.string().check(z.regex(/^[0-9a-f]{1,16}$/)),
  z.transform((hex) => BigInt(`0x${hex}`)),
);
const STORED = z.object({
  clusterId: id,
  oldMember: id,
  newMember: id,
  name: z.string(),
  peerUrls: z.array(z.string()),
  isLearner: z.boolean(),
});

export function hasPlan(disk: Disk, dataDirectory: string): boolean {
  return disk.exists(planPath(dataDirectory));
}

export function readPlan(disk: Disk, dataDirectory: string): RepairPlan | null {
  const path = planPath(dataDirectory);
  if (!disk.exists(path)) return null;
  const file = disk.open(path, { readOnly: true });
  const bytes = new Uint8Array(Math.min(file.sizeBytes(), BYTES_MAX));
  const length = file.readAt(bytes, 0, bytes.length, 0);
  file.close();
  const plan = parsePlan(utf8Text(bytes.subarray(0, length)), path);
  if (plan === null) throw new RepairProblem(`${path} cannot be read`);
  return plan;
}

/** Writes the plan atomically; it is durable when the function returns. */
export function writePlan(disk: Disk, dataDirectory: string, plan: RepairPlan): void {
  const { name, peerUrls, isLearner } = plan;
  const text = JSON.stringify({
    clusterId: hexId(plan.clusterId),
    oldMember: hexId(plan.oldMember),
    newMember: hexId(plan.newMember),
    name,
    peerUrls,
    isLearner,
  });
  const path = planPath(dataDirectory);
  const part = `${path}.part`;
  if (disk.exists(part)) disk.remove(part);
  const bytes = utf8(`${text}\n`);
  const file = disk.open(part, { create: true, exclusive: true });
  try {
    file.writeAt(bytes, 0, bytes.length, 0);
    file.syncNow();
  } finally {
    file.close();
  }
  disk.rename(part, path);
  disk.syncDirectory(dataDirectory);
}

export function removePlan(disk: Disk, dataDirectory: string): void {
  disk.remove(planPath(dataDirectory));
  disk.syncDirectory(dataDirectory);
}

function planPath(dataDirectory: string): string {
  return `${dataDirectory}/${UNFINISHED_REPAIR_FILE}`;
}

function parsePlan(text: string, path: string): RepairPlan | null {
  try {
    return parseStored(text, path, STORED);
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}
