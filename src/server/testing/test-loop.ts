/**
 * A raft loop whose disk and state machine finish everything at once, for tests of its other work.
 */

import { errTimeout } from "../../api/index.ts";
import { Background } from "../../io/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import type { WriteAheadLog } from "../../wal/index.ts";
import { LogBacklog } from "../replication/log-backlog.ts";
import { RaftLoop, type RaftLoopOptions } from "../replication/raft-loop.ts";
import { Reads } from "../replication/reads.ts";
import { ForwardedCommands } from "../requests/forwarded-commands.ts";
import { ProposalQueue } from "../requests/proposal-queue.ts";

type Parts = Pick<RaftLoopOptions, "clock" | "node" | "transport"> & Partial<RaftLoopOptions>;

export function newTestLoop(parts: Parts): { readonly loop: RaftLoop; readonly reads: Reads } {
  const { clock, node, leaseTrust = null } = parts;
  const reads = new Reads({
    logger: new RecordingLogger(),
    node,
    clock,
    timeoutMs: 7000,
    wake: () => loop.wake(),
    catchUp: leaseTrust === null ? null : () => loop.catchUp(),
    timeoutError: () => errTimeout,
  });
  const loop = new RaftLoop({
    background: new Background(clock),
    reads,
    backlog: new LogBacklog({
      node,
      memoryLimitBytes: () => Number.POSITIVE_INFINITY,
      freeDiskBytes: () => Number.POSITIVE_INFINITY,
      diskHoldsEntries: () => false,
      commit() {},
    }),
    wal: { append: () => {}, flush: (done: () => void) => done() } as unknown as WriteAheadLog,
    forwarded: new ForwardedCommands({
      queue: new ProposalQueue(clock, new SeededRandom(1), 7000),
      origin: 1,
      database: { appliedTerm: () => 0 },
    }),
    tickIntervalMs: 100,
    leaseTrust,
    proposalTimeoutMs: 7000,
    apply: () => true,
    applyLimit: () => Number.POSITIVE_INFINITY,
    onTick: () => {},
    onApplied: () => {},
    sendSnapshot: () => {},
    installSnapshot: () => {},
    ...parts,
  });
  return { loop, reads };
}
