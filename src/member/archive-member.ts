/** Starts the archive of a running member, as --archive asks for it. */
import { type ArchiveFiles, Archiver } from "../archive/index.ts";
import type { Clock, Logger } from "../io/index.ts";
import { type MemberOptions, StartProblem } from "../server/index.ts";
import { openArchiveAt } from "./archive/index.ts";
import { comparePlaces } from "./compare-places.ts";
import { readEpoch, writeEpoch } from "./epoch-file.ts";
import { canRestoreCopy, removeCopy, restoreCopy } from "./restore-copy.ts";
import type { MemberHost, RunningArchive, RunningMember } from "./running-member.ts";
import type { Config } from "./settings/flag-table.ts";
import { type ArchivedStart, takeOver } from "./take-over.ts";

/** Time for the last objects when a member stops. What is not archived then follows later. */
const STOP_MS = 10_000;

/** Longest wait for the archive before clients are served. */
const BEGIN_MS = 10_000;

/** A restore then reads an hour with four requests. */
const OBJECTS_PER_MERGE = 1000;

export interface OpenedArchive {
  /** State in memory of a member that was restored. */
  readonly earlier: Pick<MemberOptions, "earlier">;
  archive(running: RunningMember, host: MemberHost): RunningArchive;
}

/** Opens the archive, and brings back from it what this member has lost. Throws StartProblem. */
export async function openArchive(config: Config, options: MemberOptions): Promise<OpenedArchive> {
  const { clock, logger } = options;
  const opened = await openArchiveAt(config, clock, logger);
  if (typeof opened === "string") throw new StartProblem(opened);
  const { files, keyId } = opened;
  if (keyId !== null) logger.info("encrypting the archive", { "key-id": keyId });
  const { earlier, ...found } = await takeOver(files, options, config["archive-sync"]);
  return {
    earlier: earlier === undefined ? {} : { earlier },
    archive: (running, host) => archiveMember(config, files, running, found, host),
  };
}

/** `epoch` is that of the member's files. */
function archiveMember(
  config: Config,
  archive: ArchiveFiles,
  running: RunningMember,
  { epoch, end }: Pick<ArchivedStart, "epoch" | "end">,
  { log, fail, program }: MemberHost,
): RunningArchive {
  const { member } = running;
  const { clock, disk, dataDirectory } = member.options;
  const memberDirectory = `${dataDirectory}/member`;
  const canRestore = canRestoreCopy(config, program);
  if (canRestore) removeCopy(config);
  const source = member.openFeed();
  const known = Promise.withResolvers<void>();
  if (epoch !== null) known.resolve();
  const archiver = new Archiver({
    archive,
    source,
    clock,
    logger: log.named("archive"),
    intervalMs: config["archive-interval"],
    retentionMs: config["archive-retention"],
    objectsPerMerge: OBJECTS_PER_MERGE,
    memoryLimitBytes: member.options.memoryLimitBytes,
    epoch,
    end,
    isSynced: config["archive-sync"],
    proofIntervalMs: canRestore ? config["archive-proof-interval"] : 0,
    restoreCopy: (timeline, state, signal) =>
      restoreCopy({ config, member, program: program!, timeline, state, signal }),
    hasClients: () => running.listeners.client.some(({ idleMs }) => idleMs === 0),
    onArchived: () => applyMore(),
    onEpoch: (current) => {
      writeEpoch(disk, memberDirectory, current);
      known.resolve();
    },
    onTakenOver: (error) => {
      const before = readEpoch(disk, memberDirectory);
      if (before !== null)
        writeEpoch(disk, memberDirectory, { ...before, takenOver: error.message });
      fail(error);
    },
  });
  source.keepFor(archiver);
  const applyMore = config["archive-sync"]
    ? source.holdBack(() => archiver.applyLimit())
    : () => {};
  const place = comparePlaces(archive, member, log.named("archive"), () => archiver.timeline());
  source.show({
    lagSeconds: () => archiver.lagSeconds(),
    proof: () => archiver.proof(),
    isApart: () => place.isApart,
  });
  archiver.start();
  return {
    // A cluster may get an archive later. Then an empty disk must not make it a new one.
    begin: async () => {
      if (source.isAlone()) await waitFor(known.promise, clock, log);
    },
    stop: () => {
      place.stop();
      return archiver.stop(STOP_MS);
    },
  };
}

async function waitFor(known: Promise<void>, clock: Clock, log: Logger): Promise<void> {
  const late = Promise.withResolvers<void>();
  const timer = clock.setTimer(BEGIN_MS, () => {
    log.warn(
      "the archive does not answer; starting without it, because it has nothing of this cluster",
    );
    late.resolve();
  });
  await Promise.race([known, late.promise]);
  timer.cancel();
}
