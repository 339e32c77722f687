/**
 * Completes an offline restore of several members. Their databases must be identical, so a restore cannot put a
 * revision from its own clock there. It records that revision beside the log, and the first leader proposes it.
 */
import { encodeCompactionRequest } from "../../api/index.ts";
import type { Logger } from "../../io/index.ts";
import type { Store } from "../../mvcc/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { isClientWrite, type PlannedRaise } from "../../storage/index.ts";
import type { RaftNode } from "../replication/raft-node.ts";
import type { Proposer } from "../requests/proposer.ts";

export interface FirstRaiseParts {
  readonly node: RaftNode;
  readonly store: Pick<Store, "revision">;
  readonly proposer: Pick<Proposer, "proposeAsLeader">;
  readonly logger: Logger;
}

/**
 * Proposes the raise as soon as this member is elected, so that it precedes the writes of all clients. The command is
 * relative, so it must be committed only once. A leader's log has every entry that can be committed before its own,
 * so the leader can tell whether an earlier one has raised the revision, or has served clients without doing so.
 */
export function raiseWhenElected(parts: FirstRaiseParts, { from, to }: PlannedRaise): void {
  const { node, store, proposer, logger } = parts;
  node.onLeadership(({ leader }) => {
    if (leader !== node.memberId || store.revision() !== from || mayHaveUnappliedWrite(node))
      return;
    const request = { revision: to - from };
    if (proposer.proposeAsLeader(CommandKind.raiseRevision, encodeCompactionRequest, request)) {
      logger.info("raising the revision of the restored cluster", { from, to });
    }
  });
}

/** A raise counts as a write. */
function mayHaveUnappliedWrite(node: RaftNode): boolean {
  const first = node.appliedIndex() + 1;
  if (first < node.storage.firstLoadedIndex()) return true;
  for (let index = first; index <= node.lastIndex(); index++) {
    if (isClientWrite(node.entriesFrom(index, 0)[0]!)) return true;
  }
  return false;
}
