/**
 * Handles the entries that a member's database lacks. Those that are known to be committed are applied to the copy of
 * the database, and the others are converted for etcd's log.
 */
import type { Database } from "../../../database/index.ts";
import {
  dependsOnState,
  EquivalentCommands,
  UnappliedLog,
  withoutRefusedChanges,
} from "../../../migrate/index.ts";
import type { Entry } from "../../../raft/index.ts";
import { Membership } from "../../../state/cluster/index.ts";
import {
  openReplicatedState,
  type ReplicatedState,
  UnknownEtcdVersion,
} from "../../../state/machine/index.ts";
import type { StoredEntries } from "../../../wal/index.ts";
import { configurationOf } from "../../install/snapshot-metadata.ts";

/** Shortest TTL with the default election timeout. etcd applies its own minimum when it loads a lease. */
const LEASE_TTL_SECONDS_MIN = 2;
const COMMIT_BYTES = 64 << 20;

export interface RemainingLog {
  /** The entries after the committed state of the database, in a form that etcd can apply. */
  readonly entries: Entry[];
  /** See `EquivalentCommands.remainingLeases`. */
  readonly remainingLeases: readonly bigint[];
  /** Returns the deadline that a lease has after these entries, or 0 if it is not known. */
  readonly laterDeadlineOf: (id: bigint) => number;
}

/** The caller must then close the database without a commit. Throws UnappliedLog. */
export function convertRemainingLog(database: Database, log: StoredEntries): RemainingLog {
  const membership = new Membership(database);
  const entries = withoutRefusedChanges(log.entries, {
    members: membership.members(),
    removedIds: membership.removedIds(),
  });
  // Opening the state reads every key.
  if (!entries.some(dependsOnState)) {
    return { entries, remainingLeases: [], laterDeadlineOf: () => 0 };
  }
  const state = openReplicatedState(database, { leases: { ttlSecondsMin: LEASE_TTL_SECONDS_MIN } });
  try {
    const rest = entries.slice(applyCommitted(state, log));
    const commands = new EquivalentCommands(state);
    return {
      entries: rest.map((entry) => commands.replace(entry)),
      remainingLeases: [...commands.remainingLeases],
      laterDeadlineOf: (id) => state.lessor.deadlineOf(id),
    };
  } catch (error) {
    if (!(error instanceof UnknownEtcdVersion)) throw error;
    throw new UnappliedLog("the member stopped before it applied the log that it got from etcd");
  }
}

/** Returns the number of entries that were applied. A restore is left to the member, which has its image. */
function applyCommitted(
  { database, membership, stateMachine }: ReplicatedState,
  { entries, hardState, metadata }: StoredEntries,
): number {
  const isOnlyVoter = (): boolean => {
    const { voters } = configurationOf(membership.members());
    return voters.length === 1 && voters[0] === metadata.memberId;
  };
  let count = 0;
  for (const entry of entries) {
    const isCommitted = entry.index <= hardState.commit || isOnlyVoter();
    if (!isCommitted || stateMachine.restoreAt(entry) !== null) break;
    stateMachine.applyNow(entry);
    count++;
    if (database.pendingBytes() > COMMIT_BYTES) database.commitNow();
  }
  database.commitNow();
  return count;
}
