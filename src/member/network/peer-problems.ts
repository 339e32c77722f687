/** Reports why members cannot be reached at the peer URLs with which they are registered. */
import type { PeerProblem } from "../../api/answers/index.ts";
import { printedCommand, UNKNOWN_ENDPOINTS } from "../../base/printed-command.ts";
import { shellWord } from "../../base/shell-word.ts";
import type { Logger } from "../../io/index.ts";
import { type PeerStatistics, SocketPeerTransport } from "../../peer/index.ts";
import { hexId, type Membership } from "../../state/cluster/index.ts";
import type { Config } from "../settings/flag-table.ts";
import { isLocal } from "./console-of.ts";
import type { EdgeParts } from "./edge-parts.ts";

/** A member with data may be started without the --initial-* flags, and then advertises this URL. */
const DEFAULT_PEER_URL = "http://localhost:2380";
/** An error may quote the response of any server. */
const ERROR_LENGTH_MAX = 300;

export function peerProblemsOf({
  member,
  config,
  transport,
}: Pick<EdgeParts, "member" | "config" | "transport">): PeerProblem[] {
  if (!(transport instanceof SocketPeerTransport)) return [];
  const { membership } = member.state;
  const peers = transport.statistics();
  const problems = peers.flatMap((peer): PeerProblem[] => {
    const { member: id, isActive, dialError, pendingDial, recentFailures } = peer;
    if (dialError === null && (isActive || recentFailures.count === 0)) return [];
    // A dial into a firewall fails only after a long timeout.
    const reason = `the connection was lost, and ${membership.member(id)?.peerUrls.join()} has not responded since`;
    return [peerProblemOf(membership, peer, dialError ?? { reason, cause: pendingDial?.cause })];
  });
  // A connection from a peer shows that the registered URL works, whatever the flags say.
  const isReached = peers.some(({ advertisedUrls }) => advertisedUrls.length > 0);
  const moved = isReached ? undefined : ownMove(membership, member.memberId, config);
  if (moved !== undefined) problems.push({ memberId: hexId(member.memberId), error: "", moved });
  return problems;
}

export function peerProblemOf(
  membership: Membership,
  { member, advertisedUrls, callBackRefusal }: PeerStatistics,
  { reason, cause }: NonNullable<PeerStatistics["dialError"]>,
): PeerProblem {
  const moved = moveOf(membership, member, advertisedUrls);
  const error = callBackRefusal && !moved ? `${reason} (${callBackRefusal})` : reason;
  return { memberId: hexId(member), error: error.slice(0, ERROR_LENGTH_MAX), cause, moved };
}

/** The URL is not updated automatically, because a copy of the data directory could then take the member's place. */
export function warnIfMoved(
  membership: Membership,
  id: bigint,
  config: Config,
  logger: Logger,
): void {
  const moved = ownMove(membership, id, config);
  if (moved === undefined) return;
  const urls = shellWord(moved.advertisedUrls.join());
  const update = `cairn ctl member update ${hexId(id)} --peer-urls=${urls}`;
  logger.warn("this member is registered with other peer URLs than it advertises", {
    "registered-peer-urls": moved.registeredUrls,
    "advertised-peer-urls": moved.advertisedUrls,
    remedy: `if it has moved, run: ${printedCommand(update, UNKNOWN_ENDPOINTS)}`,
  });
}

function ownMove(membership: Membership, id: bigint, config: Config): PeerProblem["moved"] {
  const advertised = config["initial-advertise-peer-urls"];
  // A local member that has never had a peer, such as an embedded one, may use another port at each start.
  const hasHadPeers = membership.count() > 1 || membership.removedIds().length > 0;
  if (!hasHadPeers && advertised.every(isLocal)) return undefined;
  const moved = moveOf(membership, id, advertised);
  const isListening = moved?.registeredUrls.some((url) => config["listen-peer-urls"].includes(url));
  return isListening ? undefined : moved;
}

function moveOf(
  membership: Membership,
  id: bigint,
  advertised: readonly string[],
): PeerProblem["moved"] {
  const registered = membership.member(id)?.peerUrls;
  if (registered === undefined || advertised.every((url) => url === DEFAULT_PEER_URL))
    return undefined;
  if (advertised.some((url) => registered.includes(url))) return undefined;
  return { registeredUrls: [...registered], advertisedUrls: [...advertised] };
}
