/** Corrects the list of members in a database file that is not open yet. */

import { Database } from "../../database/index.ts";
import type { Disk, Logger } from "../../io/index.ts";
import {
  type AgreedMembers,
  areCorrect,
  correctMembers,
  Membership,
} from "../../state/cluster/index.ts";

const PAGE_CACHE_BYTES = 16 << 20;

/**
 * Replaces the members in the file if `stored`, its current ones, are wrong. Otherwise the file is
 * not opened, which takes seconds for a large one. Throws DiskError, TreeDamage.
 */
export function correctDatabase(
  disk: Disk,
  path: string,
  stored: AgreedMembers,
  agreed: AgreedMembers,
  logger: Logger,
): void {
  if (areCorrect(stored, agreed)) return;
  const database = Database.open({ file: disk.open(path), pageCacheBytes: PAGE_CACHE_BYTES });
  correctMembers(new Membership(database), agreed, logger);
  database.commitToBothMetasNow();
  database.close();
}
