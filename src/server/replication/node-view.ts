import type { Entry } from "../../raft/index.ts";

/** The view of the replicated log that services get: its current state, and news of leadership. */
export interface NodeView {
  readonly memberId: bigint;
  term(): number;
  /** 0n while no leader is known. */
  leader(): bigint;
  isLeader(): boolean;
  commit(): number;
  lastIndex(): number;
  /** Returns unapplied entries from `index` on that fit into `bytesMax`, at least one if there is any. */
  entriesFrom(index: number, bytesMax: number): readonly Entry[];
  /**
   * Calls the listener, in a later turn, whenever the known leader or this member's role changes.
   */
  onLeadership(listener: (news: Leadership) => void): void;
}

export interface Leadership {
  readonly term: number;
  /** 0n while no leader is known. */
  readonly leader: bigint;
  /** True if this member leads and has applied everything committed before its term. */
  readonly isLeading: boolean;
}
