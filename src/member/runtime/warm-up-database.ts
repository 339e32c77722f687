/** Brings the database file of a member that has just started into the kernel's page cache. */
import { freemem } from "node:os";
import { memberPaths } from "../../base/member-paths.ts";
import { warmUpFile } from "../../io/bun/index.ts";
import type { RunningMember } from "../running-member.ts";
import { controlGroupFreeBytes } from "./memory-limit.ts";

/** The requests of a short script are served before the warm-up begins. */
const DELAY_MS = 200;
/** Share of the available memory that is filled. The rest is left for the member's own growth. */
const MEMORY_SHARE = 3 / 4;

export function warmUpDatabase(running: RunningMember): void {
  const { options, state } = running.member;
  const { clock, logger, dataDirectory, isInMemory } = options;
  if (isInMemory) return;
  const warmUp = async (): Promise<void> => {
    if (running.isStopping) return;
    const startMs = clock.monotonicMs();
    const sizeBytes = state.storage.database.sizeBytes();
    // On Linux, `freemem` includes the pages that the kernel can drop.
    const roomBytes = Math.floor(Math.min(freemem(), controlGroupFreeBytes()) * MEMORY_SHARE);
    const { databasePath } = memberPaths(dataDirectory, "");
    const readBytes = await warmUpFile(
      databasePath,
      Math.min(sizeBytes, roomBytes),
      () => running.isStopping,
    );
    if (running.isStopping) return;
    logger.info("read the database file into the kernel's page cache", {
      "read-bytes": readBytes,
      "db-size-bytes": sizeBytes,
      took: `${(clock.monotonicMs() - startMs).toFixed(3)}ms`,
    });
  };
  clock.setTimer(DELAY_MS, () => void warmUp()).unref?.();
}
