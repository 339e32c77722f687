/** Checks the peers of a survivor that is not self-managed. */
import { fetchPeerPage } from "../../peer/index.ts";
import type { Member } from "../../server/index.ts";
import { tlsFilesOf } from "../options-of-config.ts";
import type { Config } from "../settings/flag-table.ts";
import { knownPeers } from "./known-peers.ts";

/** Longer than the time that a member without a quorum takes to report that it is unhealthy. */
const TIMEOUT_MS = 12_000;
/** Alarms do not keep a cluster from having a quorum. */
const HEALTH_PATH = "/health?exclude=NOSPACE&exclude=CORRUPT";

/** Returns whether the member at a peer URL reports that it is healthy, which requires a quorum. */
export async function probeQuorum(config: Config, url: string): Promise<boolean> {
  const page = await fetchPeerPage(url, HEALTH_PATH, tlsFilesOf(config, "peer"), TIMEOUT_MS);
  return !("error" in page) && page.body.includes('"health":"true"');
}

/** Returns why a peer forbids the recovery of the quorum, or null. */
export async function checkManualPeers(
  hasQuorum: (peerUrl: string) => Promise<boolean>,
  member: Member,
): Promise<string | null> {
  const checks = knownPeers(member).flatMap(({ name, peerUrls }) =>
    peerUrls.map(async (url) => {
      if (!(await hasQuorum(url))) return null;
      return `${name} (${url}) has a quorum, so only this member is cut off`;
    }),
  );
  return (await Promise.all(checks)).find((reason) => reason !== null) ?? null;
}
