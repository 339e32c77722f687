/**
 * Detects that this member cannot keep up: its disk or a pending snapshot has kept it from applying
 * entries, while a quorum of the others has moved on. It still hears the leader, so its clients would
 * otherwise wait without a reason to try another member. If all members are slow, none is behind a
 * quorum for long, and the quorum that is furthest ahead always keeps serving.
 *
 * Time is counted in ticks, so that a pause of the process does not count in full.
 */
import type { Logger } from "../../io/index.ts";

/** Election timeouts without applying anything, as many as streams wait for a lost leader. */
const BLOCKED_ELECTIONS = 3;
/** Election timeouts for which a quorum must have been ahead. It is less, because the peers' reports lag. */
const BEHIND_ELECTIONS = 2;

export type StallCause = "disk" | "snapshot" | "repair";

export interface ApplyStallParts {
  readonly logger: Logger;
  readonly electionTimeoutTicks: number;
  readonly voters: () => readonly bigint[];
  readonly appliedIndex: () => number;
  /** Returns the applied index that a peer has last reported, or 0. */
  readonly peerAppliedIndex: (peer: bigint) => number;
  /** A snapshot is pending until its index is applied, even while its transfer fails. */
  readonly offeredSnapshotIndex: () => number;
  readonly isWaitingForDisk: () => boolean;
  /** See `QuorumPace.toleranceTicks`. */
  readonly diskToleranceTicks: () => number;
  readonly isRestoring: () => boolean;
  /** A member that waits for a peer's database commits nothing, but its disk is not slow. */
  readonly isRepairing: () => boolean;
}

export class ApplyStall {
  /** Null unless the member is stalled. */
  cause: StallCause | null = null;
  /** Called at each tick of a long wait for a snapshot, even if no quorum is known to be ahead. */
  onSnapshotWait: () => void = () => {};
  readonly #parts: ApplyStallParts;
  readonly #listeners: (() => void)[] = [];
  #appliedIndex = 0;
  #blockedTicks = 0;
  #behindTicks = 0;

  constructor(parts: ApplyStallParts) {
    this.#parts = parts;
  }

  /** Adds a listener that is called whenever a stall begins. */
  onStall(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Called after each step of a long entry. */
  noteProgress(): void {
    this.#blockedTicks = 0;
    this.#behindTicks = 0;
    if (this.cause === null) return;
    this.cause = null;
    this.#parts.logger.info("this member is applying entries again, and serves all requests");
  }

  /** Ends a stall before the next tick, because a starting member may report that it is ready before then. */
  onApplied(): void {
    if (this.cause !== null && this.#parts.appliedIndex() !== this.#appliedIndex)
      this.noteProgress();
  }

  tick(): void {
    const { appliedIndex, isRestoring, isWaitingForDisk, electionTimeoutTicks } = this.#parts;
    if (appliedIndex() !== this.#appliedIndex || isRestoring()) {
      this.#appliedIndex = appliedIndex();
      this.noteProgress();
      return;
    }
    const awaitsSnapshot = this.#parts.offeredSnapshotIndex() > this.#appliedIndex;
    if (this.cause !== null || !(awaitsSnapshot || isWaitingForDisk())) return;
    this.#blockedTicks++;
    this.#behindTicks = this.#isQuorumAhead() ? this.#behindTicks + 1 : 0;
    if (this.#blockedTicks < BLOCKED_ELECTIONS * electionTimeoutTicks) return;
    if (awaitsSnapshot) this.onSnapshotWait();
    if (this.#behindTicks < BEHIND_ELECTIONS * electionTimeoutTicks) return;
    if (!awaitsSnapshot && this.#blockedTicks < this.#parts.diskToleranceTicks()) return;
    if (awaitsSnapshot) this.#begin("snapshot");
    else this.#begin(this.#parts.isRepairing() ? "repair" : "disk");
  }

  #isQuorumAhead(): boolean {
    const { voters, peerAppliedIndex } = this.#parts;
    const ahead = voters().filter((voter) => peerAppliedIndex(voter) > this.#appliedIndex);
    return 2 * ahead.length > voters().length;
  }

  #begin(cause: StallCause): void {
    this.cause = cause;
    this.#parts.logger.warn(
      "this member cannot keep up with the quorum, and rejects requests that need a leader",
      { "waiting-for": cause, "applied-index": this.#appliedIndex },
    );
    for (const listener of this.#listeners) listener();
  }
}
