/** How the core components of a member reach the member itself, and components that are built after them. */

import type { MembershipChange, SnapshotMetadata } from "../../raft/index.ts";
import type { Deadlines } from "../lease/deadlines.ts";
import type { DiskGuard } from "../quotas/disk-guard.ts";
import type { RaftLoop } from "../replication/raft-loop.ts";
import type { Reads } from "../replication/reads.ts";
import type { Proposer } from "../requests/proposer.ts";
import type { SecondMarks } from "../requests/second-marks.ts";

/** Events of a running member. Its parts report them, and `member.ts` decides what follows. */
export interface MemberEvents {
  /** Entries were applied to the state machine. */
  applied(): void;
  /** The database is on disk up to this entry. */
  durable(index: number, term: number): void;
  /** A membership entry was applied. `change` is null if the entry changed nothing. */
  membershipEntry(index: number, change: MembershipChange | null): void;
  /** A received snapshot must become the state. The log names it already. */
  snapshotReceived(metadata: SnapshotMetadata, done: () => void): void;
}

/** Components that earlier ones call at run time. They must not be accessed until they are built. */
export interface LaterParts {
  readonly reads: Reads;
  readonly loop: RaftLoop;
  readonly proposer: Proposer;
  readonly secondMarks: SecondMarks;
  readonly deadlines: Deadlines;
  readonly disks: DiskGuard;
}
