/** Writes etcd's log lines for a membership change. Every member writes them. */

import type { Logger } from "../../io/index.ts";
import type { PeerAddress } from "../../peer/index.ts";
import type { Configuration, MembershipChange } from "../../raft/index.ts";
import { hexId, type Membership } from "../../state/cluster/index.ts";

export interface MembershipLogParts {
  readonly logger: Logger;
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** The members after the change. */
  readonly membership: Membership;
}

/** Lists all members after the change, like raft's own line in etcd's log. */
function configurationText(membership: Pick<Membership, "members">): string {
  const idsOf = (isLearner: boolean): string => {
    const members = membership.members().filter((member) => member.isLearner === isLearner);
    return members.map(({ id }) => hexId(id)).join(" ");
  };
  const learners = idsOf(true);
  return `voters=(${idsOf(false)})${learners === "" ? "" : ` learners=(${learners})`}`;
}

/**
 * Logs the change. `before` is raft's configuration before the change, which distinguishes a
 * promotion from an addition, and `peersBefore` has the URLs of a member that was removed.
 */
export function logMembershipChange(
  { logger, clusterId, memberId, membership }: MembershipLogParts,
  { kind, member: id }: MembershipChange,
  before: Configuration,
  peersBefore: readonly PeerAddress[],
): void {
  const own = { "cluster-id": clusterId, "local-member-id": memberId };
  const peerUrls = membership.member(id)?.peerUrls ?? [];
  if (kind !== "update") {
    const text = configurationText(membership);
    logger.info(`${hexId(memberId)} switched to configuration ${text}`);
  }
  switch (kind) {
    case "remove":
      logger.info("removed member", {
        ...own,
        "removed-remote-peer-id": hexId(id),
        "removed-remote-peer-urls": peersBefore.find((peer) => peer.id === id)?.peerUrls ?? [],
        "removed-remote-peer-is-learner": before.learners.includes(id),
      });
      return;
    case "update":
      logger.info("updated member", {
        ...own,
        "updated-remote-peer-id": hexId(id),
        "updated-remote-peer-urls": peerUrls,
      });
      return;
    default:
      if (before.learners.includes(id)) {
        logger.info("promote member", { ...own, "promoted-member-id": hexId(id) });
        return;
      }
      logger.info("added member", {
        ...own,
        "added-peer-id": hexId(id),
        "added-peer-peer-urls": peerUrls,
        "added-peer-is-learner": kind === "add-learner",
      });
  }
}
