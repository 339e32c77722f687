/**
 * Lets something outside the member decide whether it may act as its cluster. A single member with an
 * archive may have been replaced by another instance, which raft cannot know.
 */
import type { EtcdError } from "../../api/index.ts";

export interface FenceOwner {
  /** Returns the last index that may be applied, and so acknowledged. */
  applyLimit(): number;
  /**
   * Returns whether linearizable reads and lease renewals may be served right now. `arrivedMs` is a monotonic time by
   * which they had arrived. It is absent for a request that has not waited yet.
   */
  isOwner(arrivedMs?: number): boolean;
}

/** Keeps a single member from becoming a second cluster beside members that it once had. */
export interface SplitGuard {
  /** Archives the committed entries at once, and returns whether that succeeded. */
  flushArchive(): Promise<boolean>;
  /** Called when an unknown member leads a cluster with the same ID that includes this member. */
  onForeignLeader(leader: bigint): void;
}

export class Fence {
  owner: FenceOwner | null = null;
  splitGuard: SplitGuard | null = null;
  /** Error for all requests once the member has been replaced; null before. */
  rejection: EtcdError | null = null;
  /** Error for all requests but reads, while the cluster yields to another one; otherwise null. */
  writeRejection: EtcdError | null = null;

  applyLimit(): number {
    return this.owner === null ? Number.POSITIVE_INFINITY : this.owner.applyLimit();
  }

  isOpen(arrivedMs?: number): boolean {
    return this.owner === null || this.owner.isOwner(arrivedMs);
  }
}
