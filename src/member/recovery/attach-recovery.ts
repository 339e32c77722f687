/** Lets an opened member respond to `cairn util recover-quorum`. */
import type { RunningMember } from "../running-member.ts";
import type { Start } from "../start-member.ts";
import { checkManualPeers } from "./manual-peers.ts";
import { serveLogEnd } from "./peer-logs.ts";
import { watchRequests } from "./watch-requests.ts";

/** Ends the member once it has accepted a request. */
export function attachRecovery(
  { config, host, peers, managed, archive, hasQuorum }: Start,
  running: RunningMember,
): void {
  if (config["in-memory"] || peers.settings?.followsEtcd === true) return;
  const { member } = running;
  serveLogEnd(member);
  watchRequests({
    member,
    archive: archive?.files ?? null,
    archiveIntervalMs: config["archive-interval"],
    isStopping: () => running.isStopping,
    checkPeers: (isPreview) =>
      managed?.checkPeers(isPreview) ?? checkManualPeers(hasQuorum, member),
  }).then((recovery) => recovery && running.end({ kind: "recover", recovery }), host.fail);
}
