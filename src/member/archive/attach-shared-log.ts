/** Connects a member with the log that it shares with other programs. */
import { EtcdError, errStopped, GrpcCode } from "../../api/index.ts";
import {
  type ArchiveFiles,
  replacedStoreText,
  SharedLog,
  timelineOf,
} from "../../archive/index.ts";
import { JOINED_STORE } from "../../base/embedding.ts";
import { availableMemoryBytes } from "../../io/index.ts";
import { Sequencer } from "../../server/index.ts";
import { StartProblem } from "../../storage/index.ts";
import type { ArchivedStart } from "../data/take-over.ts";
import type { MemberHost, RunningArchive, RunningMember } from "../running-member.ts";

/** Time for a running audit when the store is closed. */
const STOP_MS = 5000;

/** Must be called before the member starts. */
export function attachSharedLog(
  running: RunningMember,
  archive: ArchiveFiles,
  { instance, started }: ArchivedStart,
  retentionMs: number,
  host: MemberHost,
): RunningArchive {
  const { member } = running;
  const feed = member.openFeed();
  const logger = host.log.named("archive");
  const log = new SharedLog({
    archive,
    logger,
    instance,
    retentionMs,
    source: feed,
    started: started!,
    memoryLimitBytes: availableMemoryBytes(member.options.memory, member.options.memoryLimitBytes),
    onFailure: host.fail,
    onLost: (reason, isFinal) => {
      const code = isFinal ? GrpcCode.FailedPrecondition : GrpcCode.Unavailable;
      const error = new EtcdError(code, `etcdserver: ${reason}`);
      feed.reject(error);
      sequencer.stop(error);
      if (isFinal) return logger.error("rejecting all requests", { error: reason });
      logger.info("restoring the shared store again", { reason });
      running.end({ kind: "take-over" });
    },
  });
  const sequencer = new Sequencer(member, log, started!.end.sharing?.renewals);
  sequencer.calls.expectsRetries = host.isRestart === true;
  const stop = async (limitMs: number): Promise<void> => {
    await log.stop(limitMs);
    sequencer.stop(errStopped);
  };
  return {
    begin: async () => {
      const { joined = { store: "" } } = host;
      // After a rollback, the program continues on another timeline, but the previous one is still there.
      const [timeline, creator] = joined.store.split("/");
      if (creator && (await timelineOf(archive, timeline!))?.creator !== creator)
        throw new StartProblem(replacedStoreText(archive));
      joined.store = `${started!.end.timeline}/${started!.creator ?? ""}`;
      logger.info(JOINED_STORE, { store: joined.store });
      log.start(sequencer);
    },
    replaced: new Promise(() => {}),
    isCaughtUp: () => true,
    stop: () => stop(STOP_MS).then(() => null),
    abandon: () => stop(0),
  };
}
