/**
 * Checks whether a leader may still promise a time to live. It may if no other leader was elected
 * more than half an election timeout ago. The next leader extends every lease by its full time plus
 * one election timeout, counted from its election. So it keeps every promise made here, with half
 * an election timeout to spare. If the members' timeouts differ, the shortest one counts here, because any member may
 * be the next leader.
 *
 * The first half of a linearizable read confirms this, because it asks a majority. The confirmation is valid from the
 * time of the question on the monotonic clock, so it has expired when a suspended process wakes up.
 * One question serves all renewals of half an election timeout. (etcd asks only after its ticks
 * were late.)
 */
import type { EtcdError } from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import type { PeerTransport } from "../../peer/index.ts";
import type { NodeView } from "../replication/node-view.ts";
import type { Reads } from "../replication/reads.ts";

const VALID_ELECTIONS = 0.5;

export interface LeadershipCheckParts {
  readonly node: NodeView;
  readonly reads: Pick<Reads, "isLeadershipKnown" | "isFenced" | "confirm">;
  readonly clock: Clock;
  readonly transport?: Pick<PeerTransport, "shortestElectionTimeoutMs">;
  readonly electionTimeoutMs: number;
}

export class LeadershipCheck {
  readonly #parts: LeadershipCheckParts;
  #term = 0;
  #validUntilMs = Number.NEGATIVE_INFINITY;

  constructor(parts: LeadershipCheckParts) {
    this.#parts = parts;
  }

  /** Returns whether a majority confirmed this leader recently, or there is nobody to ask. */
  isConfirmed(arrivedMs?: number): boolean {
    const { node, reads, clock } = this.#parts;
    if (!node.isLeader() || reads.isFenced(arrivedMs)) return false;
    if (node.term() === this.#term && clock.monotonicMs() <= this.#validUntilMs) return true;
    return reads.isLeadershipKnown(arrivedMs);
  }

  #validMs(): number {
    const { transport, electionTimeoutMs } = this.#parts;
    const othersMs = transport?.shortestElectionTimeoutMs?.() ?? electionTimeoutMs;
    return VALID_ELECTIONS * Math.min(electionTimeoutMs, othersMs);
  }

  /**
   * Asks a majority. `done` gets true if this member may now promise a time to live, or an error if no majority
   * responds. It gets false if another member leads, or if the confirmation came so late that it has expired.
   */
  confirm(done: (leads: boolean | EtcdError) => void): void {
    const { node, reads, clock } = this.#parts;
    const term = node.term();
    const askedMs = clock.monotonicMs();
    reads.confirm((failure) => {
      if (failure !== null) {
        done(failure);
      } else if (!node.isLeader() || node.term() !== term) {
        done(false);
      } else {
        this.#term = term;
        this.#validUntilMs = askedMs + this.#validMs();
        done(this.isConfirmed(askedMs));
      }
    });
  }
}
