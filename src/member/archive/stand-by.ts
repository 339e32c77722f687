/** What an instance without a disk does after it was replaced. `src/archive/writer/standby.ts` has the rules. */
import { isArchiveError, type Standby } from "../../archive/index.ts";
import { type Clock, type Logger, pause } from "../../io/index.ts";

/** Time between two checks for new requests. */
const POLL_MS = 100;
/** Minimum time between two checks of the archive. */
const CHECK_PAUSE_MS = 1000;
/** A request that arrived this shortly before the instance noticed its replacement has probably failed. */
const RECENT_MS = 5000;

export interface StandByParts {
  readonly standby: Standby;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Latest time at which `takeDemand` returned true while the instance was the owner. */
  readonly demandMs: number;
  /** See `StateFeed.takeDemand`. */
  readonly takeDemand: () => boolean;
  readonly takeWatchDemand: () => boolean;
  readonly isStopped: () => boolean;
}

/** Checks the archive while requests arrive. Returns true when it is time to take over, or false after a stop. */
export async function standBy(parts: StandByParts): Promise<boolean> {
  const { standby, clock, logger, takeDemand, takeWatchDemand, isStopped } = parts;
  let isFailing = false;
  let hasRecentDemand = clock.monotonicMs() - parts.demandMs < RECENT_MS;
  while (!isStopped()) {
    const lacksRequests = !takeDemand() && !hasRecentDemand;
    if (!takeWatchDemand() && lacksRequests) {
      await pause(clock, POLL_MS);
      continue;
    }
    hasRecentDemand = false;
    try {
      const reason = await standby.check(lacksRequests);
      if (reason !== null && !isStopped()) {
        logger.warn("requests still reach this member; restarting to take over again", { reason });
        return true;
      }
      isFailing = false;
    } catch (error) {
      if (!isArchiveError(error)) throw error;
      const fields = { error: (error as Error).message };
      if (!isFailing) logger.warn("failed to check this member's successor; retrying", fields);
      isFailing = true;
    }
    await pause(clock, CHECK_PAUSE_MS);
  }
  return false;
}
