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
 * were late.) A slower confirmation still serves the renewals that waited for it, but they promise less time.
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

/** Returns the shortest election timeout among this member and those that it has met. */
export function shortestElectionTimeoutMs(parts: LeadershipCheckParts): number {
  const { transport, electionTimeoutMs } = parts;
  const othersMs = transport?.shortestElectionTimeoutMs?.() ?? electionTimeoutMs;
  return Math.min(electionTimeoutMs, othersMs);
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

  /**
   * Returns the whole seconds by which a promise must be shortened because the latest confirmation has expired, or
   * Infinity if this member may promise nothing.
   */
  overdueSeconds(arrivedMs: number): number {
    const { node, reads, clock } = this.#parts;
    if (this.isConfirmed(arrivedMs)) return 0;
    if (node.term() !== this.#term || reads.isFenced(arrivedMs)) return Infinity;
    return Math.ceil((clock.monotonicMs() - this.#validUntilMs) / 1000);
  }

  /**
   * Asks a majority. `done` gets true if it confirms this member, false if another member leads, or an error if no
   * majority responds.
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
        this.#validUntilMs = askedMs + VALID_ELECTIONS * shortestElectionTimeoutMs(this.#parts);
        done(!reads.isFenced(askedMs));
      }
    });
  }
}
