/** Lets followers learn the archive's lag from the leader, so that it does not start again at 0 after a failover. */
import type { Archiver } from "../../archive/index.ts";
import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { every, type Timer } from "../../io/index.ts";
import type { Member } from "../../server/index.ts";
import { ANSWER_MS } from "./compare-places.ts";

const REQUEST = "archive-lag";
const EVERY_MS = 5000;

export function shareLag(
  { edge, options: { clock, transport } }: Member,
  archiver: Archiver,
): Timer {
  edge.answerPeers(REQUEST, (_from, _body, respond) =>
    respond({ status: 0, body: utf8(String(archiver.lagSeconds() ?? Number.NaN)) }),
  );
  return every(clock, EVERY_MS, () => {
    const leader = edge.state.node.leader();
    if (leader === 0n || leader === edge.memberId) return;
    transport.request(leader, REQUEST, EMPTY_BYTES, ANSWER_MS, (response) => {
      if (response?.status !== 0 || edge.state.node.leader() !== leader) return;
      // A member that has lost the leadership in the meantime does not know the lag.
      const seconds = Number(utf8Text(response.body));
      if (!Number.isNaN(seconds)) archiver.noteLeaderLag(seconds);
    });
  });
}
