/** Passes a request for an audit of the archive to the leader, because any member may notice a loss. */
import type { Archiver } from "../../archive/index.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Member } from "../../server/index.ts";
import { ANSWER_MS } from "./compare-places.ts";

const REQUEST = "archive-audit";

/** Returns the function that requests an audit. A lost request only leaves the loss to the next periodic audit. */
export function forwardAudits(
  { edge, options: { transport } }: Member,
  archiver: Archiver,
): () => void {
  edge.answerPeers(REQUEST, (_from, _body, respond) => {
    archiver.requestAudit();
    respond({ status: 0, body: EMPTY_BYTES });
  });
  return () => {
    const leader = edge.state.node.leader();
    if (leader === edge.memberId) archiver.requestAudit();
    else if (leader !== 0n) transport.request(leader, REQUEST, EMPTY_BYTES, ANSWER_MS, () => {});
  };
}
