/** Writes etcd's warnings about a slow disk and an overloaded leader, which alerts search for. */
import { durationText } from "../../base/go-duration.ts";
import type { Logger } from "../../io/index.ts";
import type { Configuration } from "../../raft/index.ts";
import { hexId } from "../../state/cluster/index.ts";

const SLOW_SYNC_MS = 1000;

/** Called after every sync of the write-ahead log. */
export function warnOfSlowSync(logger: Logger, tookMs: number): void {
  if (tookMs <= SLOW_SYNC_MS) return;
  logger.warn("slow fdatasync", {
    took: durationText(tookMs),
    "expected-duration": durationText(SLOW_SYNC_MS),
  });
}

export interface Heartbeats {
  readonly memberId: bigint;
  readonly configuration: Configuration;
  readonly intervalMs: number;
}

/** Logs one line for each other member. `gapMs` is the time since the previous heartbeat. */
export function warnOfLateHeartbeat(
  logger: Logger,
  { memberId, configuration, intervalMs }: Heartbeats,
  gapMs: number,
): void {
  for (const id of [...configuration.voters, ...configuration.learners]) {
    if (id === memberId) continue;
    logger.warn(
      "leader failed to send out heartbeat on time; took too long, leader is overloaded likely " +
        "from slow disk",
      {
        to: hexId(id),
        "heartbeat-interval": durationText(intervalMs),
        "expected-duration": durationText(2 * intervalMs),
        "exceeded-duration": durationText(gapMs - 2 * intervalMs),
      },
    );
  }
}
