/**
 * Holds proposals that cannot be made now: there is no leader, a transfer of leadership is running,
 * or a follower has already forwarded as much as it may in one turn. They wait instead of failing,
 * as in etcd, so clients see an election as a pause. Number, bytes and time are bounded, and
 * callers have their own deadlines.
 */
import type { Clock } from "../../io/index.ts";

const COUNT_MAX = 5000;

export interface HeldProposal {
  readonly kind: number;
  readonly data: Uint8Array;
  /** The only term in which this member may append another member's proposal; 0 for any term. */
  readonly term: number;
  readonly untilMs: number;
}

export class HeldProposals {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #bytesMax: () => number;
  #held: HeldProposal[] = [];
  #bytes = 0;

  constructor(clock: Clock, timeoutMs: number, bytesMax: () => number) {
    this.#bytesMax = bytesMax;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  get count(): number {
    return this.#held.length;
  }

  get proposals(): readonly HeldProposal[] {
    return this.#held;
  }

  /** Holds a proposal. Returns false if there is no room. */
  add(kind: number, data: Uint8Array, term: number = 0): boolean {
    if (this.#isFull() && this.#held[0]!.untilMs <= this.#clock.monotonicMs()) this.#dropOverdue();
    if (this.#isFull()) return false;
    this.#held.push({ kind, data, term, untilMs: this.#clock.monotonicMs() + this.#timeoutMs });
    this.#bytes += data.length;
    return true;
  }

  /** Removes and returns the proposals that have not timed out, in order of arrival. */
  take(): HeldProposal[] {
    this.#dropOverdue();
    const held = this.#held;
    this.clear();
    return held;
  }

  /** Puts proposals that were accepted earlier in front of all others, regardless of the limits. */
  putBack(rest: readonly HeldProposal[]): void {
    this.#held = [...rest, ...this.#held];
    for (const { data } of rest) this.#bytes += data.length;
  }

  clear(): void {
    this.#held = [];
    this.#bytes = 0;
  }

  #isFull(): boolean {
    return this.#held.length >= COUNT_MAX || this.#bytes > this.#bytesMax();
  }

  #dropOverdue(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#held = this.#held.filter(({ untilMs }) => untilMs > nowMs);
    this.#bytes = this.#held.reduce((sum, { data }) => sum + data.length, 0);
  }
}
