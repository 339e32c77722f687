/** Divides the log's share of the memory limit among the places that hold log entries. */
import { RAFT_DEFAULTS } from "../../raft/index.ts";
import { logShare } from "../memory/memory-shares.ts";
import { LOG_RETENTION } from "./log-retention.ts";

const MIB = 1024 * 1024;
const HELD_BYTES_MAX = 64 * MIB;

export interface LogLimits {
  /**
   * Maximum size of the backlog: the entries that the database does not hold durably yet. Above it,
   * the member accepts no more entries or proposals.
   */
  readonly backlogBytes: number;
  /** Size of the backlog at which a full member accepts entries again. */
  readonly resumeBytes: number;
  /**
   * Maximum size of the unapplied entries at which clients may still write. It is well below the
   * backlog's limit, so that a follower only fills up if it is slower than its leader.
   */
  readonly pendingBytes: number;
  /** Size of the applied entries in the backlog that causes a commit of the database. */
  readonly commitBytes: number;
  /** Maximum size of the entries in flight to one follower, or handed out to be applied. */
  readonly windowBytes: number;
  /** Maximum size of the proposals that wait for a leader. */
  readonly heldBytes: number;
  /** See `LogRetentionLimits`. */
  readonly bytesKept: number;
  readonly bytesMax: number;
}

export function logLimits(memoryLimitBytes: number): LogLimits {
  const share = logShare(memoryLimitBytes);
  return {
    backlogBytes: share,
    resumeBytes: share / 2,
    pendingBytes: share / 2,
    commitBytes: share / 4,
    windowBytes: Math.min(RAFT_DEFAULTS.inflightBytesMax, share / 4),
    heldBytes: Math.min(HELD_BYTES_MAX, share / 2),
    bytesKept: Math.min(LOG_RETENTION.bytesKept, share / 2),
    bytesMax: Math.min(LOG_RETENTION.bytesMax, share),
  };
}
