/** Without a stored epoch of a timeline, only the tokens of its takeovers show whether one has removed a member. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessDamaged, unlessKeyIsMissing } from "../format/archive-problem.ts";
import type { Takeover } from "../format/log-object.ts";
import type { LogSource } from "../timeline/log-source.ts";
import type { Position } from "../timeline/timeline-end.ts";
import { findRecovery, findWake, removedBy } from "./sleep.ts";

export type KnownMembers = Pick<LogSource, "isMember" | "wasMember">;

/** Returns whether a recovery or a wake has continued the timeline without these members. */
export async function isLeftBehind(
  archive: ArchiveFiles,
  end: Position,
  members: KnownMembers,
): Promise<boolean> {
  // Takeovers are kept forever, so an old one that cannot be read must not stop the archiving.
  const recovery = await unlessKeyIsMissing(unlessDamaged(findRecovery(archive, end, 0)));
  if (recovery !== null && removedBy(recovery).some((id) => members.isMember(id))) return true;
  return (await findForeignWake(archive, end, members)) !== null;
}

/**
 * Returns the latest wake if these members have never included the one that woke the cluster, and none of them has
 * restored the archive since; otherwise null.
 */
export async function findForeignWake(
  archive: ArchiveFiles,
  end: Position,
  { wasMember }: KnownMembers,
): Promise<Takeover | null> {
  const wake = wasMember ? await findWake(archive, end, 0, wasMember) : null;
  return wake !== null && !wasMember!(wake.memberId) ? wake.takeover : null;
}
