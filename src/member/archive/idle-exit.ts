/** Stops a member whose cluster has had no client for a while, so that its machine can be given back. */
import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { type Clock, type Logger, ResponsiveClock } from "../../io/index.ts";
import type { RunningMember } from "../running-member.ts";

/** Number of checks in the time that a member may be idle. */
const LOOKS = 20;
/** Its response is the time in milliseconds for which a member has had no client. */
const IDLE_REQUEST = "idle-time";

/** `stopped` is called after the stop. Without a positive `idleMs`, the member only responds to its peers. */
export function stopWhenIdle(
  running: RunningMember,
  idleMs: number,
  clock: Clock,
  logger: Logger,
  stopped: () => void,
): void {
  // The start may have taken longer than that, and the connection that woke the member waits.
  const startMs = clock.monotonicMs();
  const ownIdleMs = (): number =>
    Math.min(
      clock.monotonicMs() - startMs,
      ...running.listeners.client.map((listener) => listener.idleMs),
    );
  running.member.edge.answerPeers(IDLE_REQUEST, (_from, _body, respond) =>
    respond({ status: 0, body: utf8(String(Math.floor(ownIdleMs()))) }),
  );
  const isIdle = (): boolean =>
    !running.isStopping && ownIdleMs() >= idleMs && running.archive?.isCaughtUp() !== false;
  const look = async (): Promise<void> => {
    const mayStop = isIdle() && (await arePeersIdle(running, idleMs)) && isIdle();
    if (running.isStopping) return;
    if (!mayStop) {
      // After a pause, waiting connections are accepted before the next check.
      ResponsiveClock.of(clock).setTimer(idleMs / LOOKS, look);
      return;
    }
    logger.info("stopping because no client has been active for the idle timeout", {
      "idle-exit-ms": idleMs,
    });
    void running.stop().then(stopped);
  };
  if (idleMs > 0) void look();
}

/** A connected peer counts as busy unless it says otherwise, because it may need this member for its quorum. */
async function arePeersIdle({ member }: RunningMember, idleMs: number): Promise<boolean> {
  const { transport, electionTimeoutMs } = member.options;
  const isIdle = (id: bigint): Promise<boolean> =>
    new Promise((resolve) =>
      transport.request(id, IDLE_REQUEST, EMPTY_BYTES, electionTimeoutMs, (response) =>
        resolve(response?.status === 0 && Number(utf8Text(response.body)) >= idleMs),
      ),
    );
  const connected = member.state.membership
    .members()
    .filter(({ id }) => id !== member.memberId && !Number.isNaN(transport.activeSinceMs(id)));
  return (await Promise.all(connected.map(({ id }) => isIdle(id)))).every(Boolean);
}
