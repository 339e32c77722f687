import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { CLOCK_PROBES } from "../format/names.ts";

/**
 * Throws if an existing archive cannot be written. `prepare` cannot tell that, because a retention lock also denies its
 * write to an existing name. Both can run at the same time.
 */
export async function checkWritePermission(archive: ArchiveFiles): Promise<void> {
  // This also keeps the probe out of the archive of a newer release.
  if (!(await archive.isPrepared())) return;
  // Every release removes leftovers with such a name, so nobody has to wait for the removal.
  const probe = `${CLOCK_PROBES}${archive.randomId()}`;
  await archive.store.create(probe, EMPTY_BYTES);
  void archive.cleanUp([probe]);
}
