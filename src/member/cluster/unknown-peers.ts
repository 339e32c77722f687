/**
 * The first member of a cluster that grew from one lists only itself in --initial-cluster. If it loses its disk, it
 * bootstraps again with its old IDs, and only the messages of its former peers show that it has the wrong data.
 */
import { EtcdError, GrpcCode } from "../../api/index.ts";
import { hexId } from "../../base/hex-id.ts";
import { attempt } from "../../io/index.ts";
import type { Member } from "../../server/index.ts";
import {
  markerPath,
  readMarkers,
  StartProblem,
  setMarker,
  wasRestored,
} from "../../storage/index.ts";
import type { Environment } from "../platform.ts";

/** A leader without a quorum steps down within two election timeouts, so one that lasts this many has a quorum. */
const CONFIRMING_ELECTIONS = 3;
const CAUSE = "this member runs alone, but a larger cluster with its cluster ID lists it";

/** A larger cluster has the data that this member should have. */
export class SplitFromCluster extends StartProblem {
  override name = "SplitFromCluster";

  constructor({ memberId, options: { dataDirectory, initialPeerUrls } }: Member) {
    super(
      `${CAUSE}, so it has lost its data or runs on an old copy. Nothing was deleted. To rejoin, run ` +
        `cairn ctl member replace ${hexId(memberId)} --peer-urls=${initialPeerUrls.join()} against the other ` +
        `members, move ${dataDirectory} aside, and start this member with the settings that the ` +
        "command prints. To keep this data instead, stop the other members permanently, and delete " +
        markerPath(dataDirectory, "isSplit"),
    );
  }
}

/**
 * Ends a member that has never had peers once a leader with a quorum lists it, unless it was restored. Throws if that
 * has happened in an earlier run, because the leader may be unreachable now.
 */
export function watchUnknownPeers(
  member: Member,
  hasQuorum: Environment["hasQuorum"],
  fail: (error: Error) => void,
): void {
  const { options, state } = member;
  const { clock, disk, logger, transport } = options;
  if (readMarkers(options.dataDirectory, disk).isSplit) throw new SplitFromCluster(member);
  let isRestoredOffline: boolean | undefined;
  let leader = { term: 0, sinceMs: 0 };
  const stop = (): void => {
    if (!member.takesPart) return;
    member.disconnect();
    member.openFeed().reject(new EtcdError(GrpcCode.Unavailable, `etcdserver: ${CAUSE}`));
    attempt(() => setMarker(options.dataDirectory, "isSplit", disk));
    fail(new SplitFromCluster(member));
  };
  const urlsOf = (peer: bigint): readonly string[] =>
    transport.learnedPeers?.().find(({ id }) => id === peer)?.peerUrls ?? [];

  member.onUnknownPeer = (peer, leadingTerm) => {
    if (isRestoredOffline === undefined) {
      isRestoredOffline = wasRestored(disk, options.walDirectory);
      logger.warn(`${CAUSE}; run \`cairn ctl doctor\``, {
        "remote-peer-id": hexId(peer),
        "remote-peer-urls": urlsOf(peer),
      });
    }
    if (leadingTerm === 0 || isRestoredOffline || state.membership.restores.last) return;
    const nowMs = clock.monotonicMs();
    if (leadingTerm > leader.term) {
      leader = { term: leadingTerm, sinceMs: nowMs };
      // Asking the leader is faster than waiting, but this member may be unable to dial it.
      for (const url of urlsOf(peer)) hasQuorum(url).then((has) => has && stop(), fail);
    }
    const isConfirmed = nowMs - leader.sinceMs > CONFIRMING_ELECTIONS * options.electionTimeoutMs;
    if (leadingTerm === leader.term && isConfirmed) stop();
  };
}
