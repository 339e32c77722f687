/** A member that exits after an error tells its peers why, because nobody can ask it afterwards. */
import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { type PeerStatistics, SocketPeerTransport } from "../../peer/index.ts";
import type { Member } from "../../server/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";

const REQUEST = "exit-notice";
const REASON_BYTES_MAX = 600;

/** Writes the notice to the open connections, and waits for nothing. */
export function sendExitNotice({ state, options: { transport } }: Member, reason: string): void {
  const body = utf8(reason).subarray(0, REASON_BYTES_MAX);
  for (const { id } of state.membership.members())
    transport.request(id, REQUEST, body, 0, () => {});
  // This flushes the connections.
  transport.send([]);
}

export class ExitNotices {
  /** By the counters of each peer, which are dropped when it is removed. */
  readonly #notices = new WeakMap<object, { reason: string; disconnects: number }>();

  constructor({ member, transport }: EdgeParts) {
    if (!(transport instanceof SocketPeerTransport)) return;
    member.answerPeers(REQUEST, (from, body, respond) => {
      respond({ status: 0, body: EMPTY_BYTES });
      const peer = transport.statistics().find((each) => each.member === from);
      if (peer === undefined) return;
      const reason = utf8Text(body.subarray(0, REASON_BYTES_MAX));
      const disconnects = peer.counters.disconnects + (peer.isActive ? 1 : 0);
      this.#notices.set(peer.counters, { reason, disconnects });
    });
  }

  /** Returns why a peer has exited, or null if it gave no reason or has been connected since. */
  reasonOf({ counters, isActive }: PeerStatistics): string | null {
    const notice = this.#notices.get(counters);
    return !isActive && notice?.disconnects === counters.disconnects ? notice.reason : null;
  }
}
