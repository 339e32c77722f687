/** Makes response headers: cluster, member, revision, term and leader. */
import { encodeResponseHeader, ProtoWriter, type ResponseHeaderInit } from "../../api/index.ts";

export class HeaderFactory {
  readonly #term: () => number;
  readonly #leader: () => bigint;
  /** The last header, reused while its fields stay the same, as between reads. */
  #last: ResponseHeaderInit;

  constructor(clusterId: bigint, memberId: bigint, term: () => number, leader: () => bigint) {
    this.#term = term;
    this.#leader = leader;
    const idBytes = encodeFields({ cluster_id: clusterId, member_id: memberId });
    this.#last = { cluster_id: clusterId, member_id: memberId, idBytes };
  }

  /** Returns a header. The IDs are encoded only when they change, and copied into every response. */
  header(revision: number): ResponseHeaderInit {
    const term = this.#term();
    const leader = this.#leader();
    const last = this.#last;
    const isSameLeader = last.leader_id === leader;
    if (last.revision === revision && last.raft_term === term && isSameLeader) return last;
    this.#last = {
      cluster_id: last.cluster_id,
      member_id: last.member_id,
      revision,
      raft_term: term,
      leader_id: leader,
      idBytes: last.idBytes,
      leaderBytes: isSameLeader ? last.leaderBytes : encodeFields({ leader_id: leader }),
    };
    return this.#last;
  }
}

function encodeFields(fields: ResponseHeaderInit): Uint8Array {
  const writer = new ProtoWriter(32);
  encodeResponseHeader(writer, fields);
  return writer.finish();
}
