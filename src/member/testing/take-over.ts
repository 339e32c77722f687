import type { ArchiveFiles } from "../../archive/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import { PlannedStart } from "../data/follow-plan.ts";
import { type ArchivedStart, Takeover } from "../data/take-over.ts";
import { policyOf } from "../policy.ts";

/** Follows the start plan of a member that has an archive and is not self-managed. */
export async function takeOver(
  archive: ArchiveFiles,
  options: MemberOptions,
  isSynced: boolean,
  allowsTakeover = true,
): Promise<ArchivedStart> {
  const config = {
    archive: archive.store.url,
    "archive-sync": isSynced,
    "archive-takeover": allowsTakeover,
    "in-memory": options.isInMemory === true,
  };
  const openArchive = async () => new Takeover(archive, options, policyOf(config, {}));
  const opening = await new PlannedStart(options, { openArchive }).run();
  if (opening.kind !== "open") throw new Error(`the start ended with "${opening.kind}"`);
  return opening.archived!;
}
