/**
 * Checks a member before it registers at a discovery service. A registration keeps one of the new cluster's places
 * permanently, even if the member then fails to start and is given another address.
 */
import { isArchiveError } from "../../archive/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import type { RootLogger } from "../../io/bun/log/index.ts";
import { openArchiveAt } from "../archive/open-archive.ts";
import type { Config } from "../settings/flag-table.ts";

/** Returns why this member could not found a cluster of `size` members, as far as only the network can tell. */
export async function registrationProblem(
  config: Config,
  log: RootLogger,
  size: number,
): Promise<string | null> {
  if (config["initial-cluster-state"] === "existing") {
    return "discovery URL should not be set when joining existing initial cluster";
  }
  if (config.archive === "") return null;
  const opened = await openArchiveAt(config, new BunClock(), log);
  if (typeof opened === "string") return opened;
  const { files } = opened;
  try {
    const timelines = await files.timelines();
    if (timelines.length === 0) await files.testListing();
    // A single member may continue the archive.
    if (timelines.length === 0 || size === 1) return null;
    const { url } = files.store;
    return `${url} contains the data of a cluster. For a new cluster, choose another location, such as ${url}/new`;
  } catch (error) {
    if (!isArchiveError(error)) throw error;
    return `--archive: ${error.message}`;
  }
}
