/** Chooses the endpoints through which the doctor examines a cluster, regardless of their order. */
import { EtcdError, errNotSupportedForLearner } from "../../../api/index.ts";
import { onlyWith } from "../endpoint-commands.ts";
import { isLostAnswer, type Session } from "../session.ts";

interface Responder {
  readonly endpoint: string;
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly memberIds: readonly bigint[];
  /** 0 for a leader, 1 for a follower, and 2 for a member without a leader. */
  readonly rank: number;
}

/**
 * Returns the best-informed endpoint, followed by one for each member that the earlier ones do not list. If none lists
 * any members, it returns one that has given a reason, if there is one. The session's endpoints must be sorted.
 */
export async function entryPoints(session: Session): Promise<string[]> {
  const { endpoints } = session;
  if (endpoints.length < 2) return [];
  const results = await Promise.allSettled(endpoints.map((each) => identify(session, each)));
  const responders = results.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
  const chosen: Responder[] = [];
  for (const next of responders.sort((a, b) => a.rank - b.rank)) {
    // A proxy may report no IDs.
    const listsNext = ({ clusterId, memberIds }: Responder): boolean =>
      next.memberId === 0n ||
      ([0n, next.clusterId].includes(clusterId) && memberIds.includes(next.memberId));
    if (!chosen.some(listsNext)) chosen.push(next);
  }
  if (chosen.length > 0) return chosen.map(({ endpoint }) => endpoint);
  const at = results.findIndex((each) => each.status === "rejected" && isReason(each.reason));
  return at < 0 ? [] : [endpoints[at]!];
}

function isReason(error: unknown): boolean {
  if (!(error instanceof EtcdError) || isLostAnswer(error)) return false;
  return error.message !== errNotSupportedForLearner.message;
}

function identify(session: Session, endpoint: string): Promise<Responder> {
  return onlyWith(session, endpoint, async ({ cluster, maintenance }) => {
    const { header, members } = await cluster.memberList({ linearizable: false }, session.bounded);
    const { leader } = await maintenance.status({}, session.bounded).catch(() => ({ leader: 0n }));
    const { cluster_id: clusterId = 0n, member_id: memberId = 0n } = header ?? {};
    const rank = leader === 0n ? 2 : Number(leader !== memberId);
    return { endpoint, clusterId, memberId, memberIds: members.map(({ ID }) => ID), rank };
  });
}
