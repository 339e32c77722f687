/**
 * Measures how long the quorum takes to commit an entry after this member has received it. If all disks
 * are slow, each member trails the others now and then, so it blames its own disk only if they are clearly faster.
 */

/** Factor by which the quorum must be faster, because a write can take several syncs even on equal disks. */
const FASTER_FACTOR = 5;
/** Maximum tolerance in election timeouts, so that an outage of the quorum cannot hide a hung disk for long. */
const TOLERANCE_ELECTIONS_MAX = 10;

export interface QuorumPaceParts {
  readonly electionTimeoutTicks: number;
  readonly lastIndex: () => number;
  readonly commitIndex: () => number;
  /** Returns whether a peer has reported that it applied this entry. */
  readonly isAppliedByPeer: (index: number) => boolean;
}

export class QuorumPace {
  readonly #parts: QuorumPaceParts;
  /** The entry that is being timed, or was timed last. */
  #index = 0;
  #waitingTicks = 0;
  /** The tolerance after the latest measurement. It drops by at most half each time. */
  #measuredTicks = 0;

  constructor(parts: QuorumPaceParts) {
    this.#parts = parts;
  }

  /** How long this member may wait for its disk without being clearly slower than the quorum. */
  get toleranceTicks(): number {
    const ticks = Math.max(FASTER_FACTOR * this.#waitingTicks, this.#measuredTicks);
    return Math.min(ticks, TOLERANCE_ELECTIONS_MAX * this.#parts.electionTimeoutTicks);
  }

  tick(): void {
    const { lastIndex, commitIndex, isAppliedByPeer } = this.#parts;
    if (this.#waitingTicks === 0) {
      if (this.#index === lastIndex()) return;
      this.#index = lastIndex();
    }
    if (commitIndex() < this.#index) {
      // If the entry was replaced, or only this member has missed the commit, the wait says nothing about the quorum.
      const isInvalid = this.#index > lastIndex() || isAppliedByPeer(this.#index);
      this.#waitingTicks = isInvalid ? 0 : this.#waitingTicks + 1;
      return;
    }
    this.#measuredTicks >>= 1;
    this.#measuredTicks = this.toleranceTicks;
    this.#waitingTicks = 0;
  }
}
