/** Prepares the files of a member with an archive: inspects, lets `plan-start.ts` decide, and carries the plan out. */
import { hostname } from "node:os";
import {
  type ArchiveFiles,
  ArchiveProblem,
  beginCluster,
  type Epoch,
  type Instance,
  type StartedTimeline,
} from "../../archive/index.ts";
import { Backoff, ObjectStoreError, pause, UNREACHABLE } from "../../io/index.ts";
import {
  type EarlierState,
  type MemberOptions,
  replaySettingsOf,
  StartProblem,
} from "../../server/index.ts";
import { hasPromisedArchive, writeEpoch } from "../archive/epoch-file.ts";
import { REPLACED, type RestoredMember, restoreMember } from "../archive/restore-member.ts";
import type { Leave } from "../running-member.ts";
import { resumeAfterStop } from "../self-managed/sleep.ts";
import { addFact, idleSince, inspectStart } from "./inspect-start.ts";
import { setMarker } from "./markers.ts";
import { planStart } from "./plan-start.ts";

/** Time for which a start is retried while the store responds with transient errors. */
const RETRY_FOR_MS = 30_000;
const RETRY_MS_MIN = 500;
const RETRY_MS_MAX = 5000;

export interface ArchivedStart {
  readonly instance: Instance;
  /** Epoch of the member's files; null if it is to find out. */
  readonly epoch: Epoch | null;
  /** See `ArchiverOptions`. */
  readonly needsArchive: boolean;
  readonly hasJoined?: boolean;
  /** Whether the member's files list other members. */
  readonly hasPeers?: boolean;
  /** Whether the member keeps its own data and starts a new timeline, even if it has no peers. */
  readonly mustFork?: boolean;
  readonly started?: StartedTimeline;
  /** Time for which the cluster was scaled to zero. */
  readonly idleMs?: number;
  /** See `RestoredMember`. */
  readonly earlier?: EarlierState | undefined;
}

/**
 * Returns how the member starts, or why a self-managed one must set its files aside. `isSynced` says
 * that nothing is acknowledged before it is archived. Throws StartProblem: without the archive, a
 * member might start an empty cluster in the place of a full one.
 */
export async function takeOver(
  archive: ArchiveFiles,
  options: MemberOptions,
  isSynced: boolean,
  allowsTakeover = true,
): Promise<ArchivedStart | Leave> {
  const { clock, logger, random } = options;
  const instance = { id: archive.randomId(), host: hostname(), isSynced };
  const backoff = new Backoff(RETRY_MS_MIN, random);
  const untilMs = clock.monotonicMs() + RETRY_FOR_MS;
  for (;;) {
    try {
      return await followPlan(archive, options, instance, allowsTakeover);
    } catch (error) {
      if (!(error instanceof ObjectStoreError || error instanceof ArchiveProblem)) throw error;
      // A store that cannot be reached at all is more likely misconfigured than busy.
      const isBusy =
        error instanceof ObjectStoreError && error.isTransient && error.code !== UNREACHABLE;
      if (!isBusy || clock.monotonicMs() >= untilMs) {
        throw new StartProblem(`--archive: ${error.message}`);
      }
      logger.warn("failed to open the archive; retrying", { error: error.message });
      await pause(clock, backoff.nextMs(RETRY_MS_MAX));
    }
  }
}

async function followPlan(
  archive: ArchiveFiles,
  options: MemberOptions,
  instance: Instance,
  allowsTakeover: boolean,
): Promise<ArchivedStart | Leave> {
  const { disk, dataDirectory, logger, clock } = options;
  const { isSynced } = instance;
  const memberDirectory = `${dataDirectory}/member`;
  let facts = inspectStart(archive, options, isSynced, allowsTakeover);
  const own = facts.epoch;
  const needsArchive = isSynced || options.isInMemory === true || hasPromisedArchive(own);
  for (;;) {
    const plan = planStart(facts);
    logger.debug("planned the next step of the start", { action: plan.kind, reason: plan.reason });
    switch (plan.kind) {
      case "inspect":
        facts = await addFact({ archive, options, needsArchive }, facts, plan.fact);
        break;
      case "resume":
        facts = { ...facts, laterWake: await resumeAfterStop(archive, options, facts.stopRecord!) };
        break;
      case "reject":
        throw new StartProblem(plan.reason);
      case "set-aside":
        return { kind: "leave", reason: plan.reason };
      case "join":
        return { instance, epoch: null, needsArchive: isSynced, hasJoined: true };
      case "restart":
        if (!plan.hasPeers) return { instance, epoch: own, needsArchive, idleMs: plan.idleMs };
        if (isSynced && facts.database!.memberCount > 1) {
          logger.warn(
            "--archive-sync is intended for a single member: in a larger cluster, " +
              "writes wait for the archive only while this member is the leader",
          );
        }
        return { instance, epoch: own, needsArchive: isSynced, hasPeers: true };
      case "fork": {
        const { reason, timeline } = plan;
        logger.warn(`${reason}; keeping the local data and starting a new timeline`, { timeline });
        if (own?.takenOver !== undefined) {
          // The pending timeline is recorded first, so that a crash cannot turn this start into a takeover.
          setMarker(dataDirectory, "isForkPending", disk);
          writeEpoch(disk, memberDirectory, { ...own, takenOver: undefined });
        }
        return { instance, epoch: own, needsArchive, mustFork: true };
      }
      case "found": {
        const { clusterId } = facts.founding!;
        const begun = await beginCluster(archive, instance, clusterId, replaySettingsOf(options));
        if (begun === null) {
          // Another instance was faster.
          facts = await addFact({ archive, options, needsArchive }, facts, "current");
          break;
        }
        const epoch = { timeline: begun.end.timeline, epoch: 0, timelineId: instance.id };
        disk.makeDirectory(memberDirectory);
        writeEpoch(disk, memberDirectory, { ...epoch, needsArchive });
        const started = { ...begun, creator: instance.id, log: null };
        return { instance, epoch, needsArchive, started };
      }
      case "restore": {
        if (facts.hasLog) logger.warn(plan.reason);
        const restored = await restoreMember(archive, options, instance, plan.timeline, {
          mayTakeOver: (archivedIds) => {
            facts = { ...facts, archivedIds };
            return planStart(facts).kind === "restore";
          },
        });
        if (restored === null) break;
        if (facts.hasLog) {
          logger.warn("discarding any writes that this member had not archived", {
            "old-database": `${dataDirectory}/${REPLACED}/snap/db`,
          });
        }
        const { epoch, started, earlier } = restored;
        const idleMs = idleBefore(restored, clock.wallMs());
        return { instance, epoch, needsArchive: true, started, idleMs, earlier };
      }
    }
  }
}

/** Returns the time for which a restored cluster was scaled to zero. */
function idleBefore({ started, previous }: RestoredMember, nowMs: number): number {
  // This machine's clock may be ahead, so the store must agree.
  const [stopMs = 0, startMs = 0] = [previous.number, started.end.number].map(
    (number) => started.log?.listing.logs.find(({ first }) => first === number)?.modifiedMs,
  );
  const storedMs = stopMs > 0 && startMs >= stopMs ? startMs - stopMs : Number.POSITIVE_INFINITY;
  return Math.min(idleSince(previous, nowMs), storedMs);
}
