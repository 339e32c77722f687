/**
 * Holds proposals that cannot be made now: there is no leader, a transfer of leadership is running,
 * or a follower has already forwarded as much as it may in one turn. They wait instead of failing,
 * as in etcd, so clients see an election as a pause. Number, bytes and time are bounded, and
 * callers have their own deadlines.
 */
import type { Clock } from "../../io/index.ts";

const COUNT_MAX = 5000;

interface HeldProposal {
  readonly kind: number;
  readonly data: Uint8Array;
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
  add(kind: number, data: Uint8Array): boolean {
    if (this.#isFull() && this.#held[0]!.untilMs <= this.#clock.monotonicMs()) this.#dropOverdue();
    if (this.#isFull()) return false;
    this.#held.push({ kind, data, untilMs: this.#clock.monotonicMs() + this.#timeoutMs });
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

  /**
   * Puts back the last part of the proposals that `take` returned. None may have been added since.
   */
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
