/** Carries out the part of an accepted recovery that comes before the member is opened. */
import type { ArchiveFiles } from "../../archive/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import { RecoveryFiles } from "./recovery-files.ts";
import type { AcceptedRecovery } from "./watch-requests.ts";

/** Returns false if the recovery has failed. The member then starts again with its previous peers. */
export async function fenceTimeline(
  archive: ArchiveFiles,
  options: MemberOptions,
  recovery: AcceptedRecovery,
): Promise<boolean> {
  const { takeTimeline } = await import("./survivor-archive.ts");
  const files = new RecoveryFiles(options);
  const reason = await takeTimeline(archive, options, recovery.target!, recovery);
  if (reason !== null) {
    options.logger.warn("failed to recover the quorum", { reason });
    files.fail(reason);
  } else if (recovery.restores) files.keepAfterRestore();
  return reason === null;
}
