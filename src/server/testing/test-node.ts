/** A raft node of a given cluster without a disk, for tests of the parts around it. */

import { MemoryDisk, silentLogger } from "../../io/index.ts";
import type { SimClock } from "../../io/testing/sim-clock.ts";
import { type Configuration, type Entry, RAFT_DEFAULTS } from "../../raft/index.ts";
import type { Bootstrapped } from "../../storage/start/bootstrap-options.ts";
import { RaftNode, type RaftNodeOptions } from "../replication/raft-node.ts";

export const SELF = 7n;

interface TestNodeOptions extends Partial<RaftNodeOptions["settings"]> {
  readonly voters?: readonly bigint[];
  readonly entries?: readonly Entry[];
  readonly logger?: RaftNodeOptions["logger"];
}

export function newTestNode(
  clock: SimClock,
  { voters = [SELF], entries = [], logger = silentLogger, ...settings }: TestNodeOptions = {},
): RaftNode {
  const configuration: Configuration = { voters, learners: [] };
  const storage = {
    memberId: SELF,
    hardState: { term: 1, vote: 0n, commit: 0 },
    previous: { index: 0, term: 0 },
    unloaded: null,
    baseIndex: 0,
    entries,
    configuration,
    // Without a state machine, the index reported to raft counts as applied.
    database: { appliedIndex: () => node?.raft.status().applied ?? 0, appliedTerm: () => 0 },
  } as unknown as Bootstrapped;
  let node: RaftNode | null = null;
  node = new RaftNode({
    storage,
    settings: { ...RAFT_DEFAULTS, random: () => 0, ...settings },
    clock,
    logger,
    disk: new MemoryDisk(),
    walDirectory: "/wal",
  });
  return node;
}
