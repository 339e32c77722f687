/**
 * Archives the log of a running member in the background, for as long as it leads. Other members
 * only look how far the archive is, and keep the log after that.
 */
import { NewerFormat } from "../base/newer-format.ts";
import { ObjectStoreError, pause, type Timer } from "../io/index.ts";
import { ArchiveProblem } from "./archive-problem.ts";
import { BaseWriter } from "./base-writer.ts";
import { bufferSizes } from "./buffer-sizes.ts";
import type { Mark } from "./log-object.ts";
import { timelinesOf } from "./names.ts";
import { Prover, type ProverParts } from "./prover.ts";
import { newestRevision, surveyArchive } from "./survey.ts";
import type { Position } from "./timeline-end.ts";
import { type Epoch, NoLeader, TakenOver, TimelineWriter } from "./timeline-writer.ts";
import { Upkeep } from "./upkeep.ts";

export interface ArchiverOptions extends ProverParts {
  /** Time between two objects while there are writes. */
  readonly intervalMs: number;
  /** Whether nothing is acknowledged before it is archived. Objects then follow one another at once. */
  readonly isSynced: boolean;
  /** Called when more of the log is archived. */
  readonly onArchived: () => void;
  /** Time for which the archive must reach back; 0 keeps everything. */
  readonly retentionMs: number;
  /** Small log objects from which a large one is made. */
  readonly objectsPerMerge: number;
  /** The member's memory limit, which bounds the buffers. */
  readonly memoryLimitBytes?: number;
  /** Epoch in which this instance archived before; null if it never did. */
  readonly epoch: Epoch | null;
  /** End of the archived log, if this instance wrote it just now. */
  readonly end?: Position | undefined;
  /** Called with the epoch in which this instance archives from now on. */
  readonly onEpoch: (epoch: Epoch) => void;
  /** Called when another instance took this cluster over. The process must end. */
  readonly onTakenOver: (error: TakenOver) => void;
  /** Whether clients are connected, who must not stay with an instance that was replaced. */
  readonly hasClients: () => boolean;
}

/** Time between two marks, and so the precision of a restore to a moment. */
const MARK_MS = 1000;
/** Time between looks whether this member leads, until it archives. */
const FIRST_MS = 100;
const RETRY_MS_MAX = 30_000;
/** Entries after which a member that does not lead looks how far the archive is. */
const ENTRIES_PER_LOOK = 10_000;
const LOOK_MS = 30_000;
/**
 * Time without an object after which a member with clients looks whether it was replaced. That is
 * six requests an hour.
 */
const TAKEOVER_LOOK_MS = 600_000;
/** Pause after a failed upkeep. It doubles with each further failure. */
const UPKEEP_PAUSE_MS = 1000;
const UPKEEP_PAUSE_MS_MAX = 3_600_000;
/** Runs of the upkeep while the log objects for a merge are written. */
const LOOKS_PER_MERGE = 4;
/** Marks of three days, for a store that does not answer over a weekend. */
const MARKS_MAX = 250_000;

export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #writer: TimelineWriter;
  readonly #bases: BaseWriter;
  readonly #upkeep: Upkeep;
  readonly #prover: Prover;
  #marks: Mark[] = [];
  /** Index of the newest mark that was dropped. */
  #markedIndex = 0;
  #timer: Timer | null = null;
  #wake: () => void = () => {};
  #isStopped = false;
  /** True once no further step may begin. */
  #isOver = false;
  #isPrepared = false;
  /** Whether other members may have written since this one last did. */
  #hasFollowed = false;
  /** Last time at which this member did not lead. */
  #followedMs: number;
  #retryMs = 0;
  #lastLookMs = Number.NEGATIVE_INFINITY;
  /** Time at which the archive last showed that nobody took over, by both clocks. */
  #ownedMs = 0;
  #ownedWallMs: number;
  /** Number of the log object at the last upkeep; -1 if one is due. */
  #lookedAt = -1;
  /** Earliest time of the next upkeep, after one that failed. */
  #upkeepMs = 0;
  #upkeepPauseMs = UPKEEP_PAUSE_MS;
  #running: Promise<void> = Promise.resolve();
  #upkeepRun: Promise<void> | null = null;

  constructor(options: ArchiverOptions) {
    this.#options = options;
    this.#ownedWallMs = options.clock.wallMs();
    this.#followedMs = options.clock.monotonicMs();
    const { objectBytes, mergedBytes, uploads } = bufferSizes(options.memoryLimitBytes);
    this.#writer = new TimelineWriter(
      options.archive,
      options.source,
      options.epoch,
      options.isSynced,
      objectBytes,
    );
    const { archive, source, clock } = options;
    this.#bases = new BaseWriter(archive, source, clock, uploads);
    this.#upkeep = new Upkeep({ ...options, mergedBytes, bases: this.#bases });
    this.#prover = new Prover(options);
    if (options.end === undefined) return;
    this.#writer.position = options.end;
    this.#markedIndex = options.end.last.index;
    this.#isPrepared = true;
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Returns the timeline that this member writes; "" while it does not. */
  timeline(): string {
    const { position } = this.#writer;
    return position !== null && this.#isWriter() ? position.timeline : "";
  }

  /** The last index that the archive does not need from the log: the one before its newest entry. */
  neededAfter(): number {
    return (this.#writer.position?.last.index ?? 1) - 1;
  }

  /**
   * Returns the last index that a synced archive lets a member apply, and learns here that more is
   * wanted. After a restart, the member's own log may have entries that the archive lacks. Clients
   * would see them, although the next instance may never have them.
   */
  applyLimit(): number {
    const { source } = this.#options;
    const index = this.#writer.position?.last.index ?? 0;
    if (!this.#isWriter()) return Number.POSITIVE_INFINITY;
    if (source.committed() > index && this.#retryMs === 0) this.#wake();
    return index;
  }

  /** Returns the age of the oldest write that the archive lacks; 0 if this member does not lead. */
  lagSeconds(): number {
    const { source, clock } = this.#options;
    const { position } = this.#writer;
    const isKnown = position !== null && !this.#hasFollowed;
    const archived = isKnown ? position.last.index : 0;
    if (!source.leads() || source.committed() <= archived) return 0;
    const oldest = this.#marks.find(({ index }) => index > archived);
    if (oldest === undefined) return 0;
    const ageMs = clock.wallMs() - oldest.wallMs;
    // The leaders before may have archived all of it, which this one is still to find out.
    const ledMs = clock.monotonicMs() - this.#followedMs;
    return Math.max(0, isKnown ? ageMs : Math.min(ageMs, ledMs)) / 1000;
  }

  /** Result of the last restore that was tried; null if this member does not know. */
  proof(): ReturnType<Prover["state"]> {
    return this.#prover.state();
  }

  /**
   * Archives the rest if this member leads, and ends. Leaves to the next leader what takes longer
   * than `limitMs`.
   */
  async stop(limitMs: number): Promise<void> {
    this.#isStopped = true;
    this.#prover.stop();
    this.#timer?.cancel();
    this.#wake();
    const { clock } = this.#options;
    const late = pause(clock, limitMs);
    const ended = this.#running.then(() => this.#upkeepRun);
    await Promise.race([ended, late]);
    this.#isOver = true;
    this.#bases.stop();
  }

  async #run(): Promise<void> {
    const { clock, intervalMs } = this.#options;
    let dueMs = 0;
    let isLast = false;
    while (!isLast && !this.#isOver) {
      const waitMs = Math.min(dueMs - clock.monotonicMs(), MARK_MS);
      await this.#pause(Math.max(0, waitMs, this.#retryMs));
      this.#mark();
      const leads = this.#options.source.leads();
      if (!leads) this.#followedMs = clock.monotonicMs();
      if (!leads && !this.#options.source.isAlone()) this.#hasFollowed = true;
      this.#prover.look(leads ? this.#writer.position : null);
      const startMs = clock.monotonicMs();
      if (startMs < dueMs && !this.#isLate() && !this.#isStopped) continue;
      // A step that began before the stop knows nothing of the writes since.
      isLast = this.#isStopped;
      await this.#tryStep();
      // The next object begins early enough to be there when its oldest write is one interval old.
      const tookMs = clock.monotonicMs() - startMs;
      const isNew = this.#writer.position === null;
      dueMs = startMs + (isNew ? FIRST_MS : Math.max(intervalMs / 4, intervalMs - tookMs));
    }
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = () => {
        this.#timer?.cancel();
        resolve();
      };
      if (this.#isStopped || this.#isLate()) resolve();
      else this.#timer = this.#options.clock.setTimer(delayMs, resolve);
    });
  }

  /**
   * Whether this member archives. One that is the whole cluster and applies nothing before it is archived
   * does so before it leads: it cannot lead while a change of members waits to be applied.
   */
  #isWriter(): boolean {
    const { source, isSynced } = this.#options;
    return source.leads() || (isSynced && source.isAlone());
  }

  /** Whether writes or a base wait for the log right now. */
  #isLate(): boolean {
    const { isSynced, source } = this.#options;
    const { position } = this.#writer;
    const wanted = isSynced ? source.committed() : this.#bases.index;
    const isReady = this.#retryMs === 0 && position !== null && this.#isWriter();
    return isReady && wanted > position.last.index;
  }

  /** Notes the time of the newest entry. Time never goes back here, whatever the clock does. */
  #mark(): void {
    const { index, revision } = this.#options.source.applied();
    const newest = this.#marks.at(-1);
    if (index === newest?.index || index === this.#markedIndex) return;
    const wallMs = Math.max(this.#options.clock.wallMs(), newest?.wallMs ?? 0);
    this.#marks.push({ wallMs, index, revision });
    if (this.#marks.length > MARKS_MAX) this.#marks.shift();
  }

  /** Forgets marks that an object holds, or that were made before this member led. */
  #dropMarks(index: number): void {
    const later = this.#marks.findIndex((mark) => mark.index > index);
    const count = later < 0 ? this.#marks.length : later;
    this.#markedIndex = this.#marks.splice(0, count).at(-1)?.index ?? this.#markedIndex;
  }

  async #tryStep(): Promise<void> {
    const { logger, archive } = this.#options;
    try {
      await this.#step();
      if (this.#retryMs > 0 && this.#isWriter()) {
        logger.info("the archive works again", { archive: archive.store.url });
      }
      this.#retryMs = 0;
    } catch (error) {
      if (error instanceof NoLeader) return;
      if (error instanceof TakenOver) {
        this.#isOver = true;
        this.#options.onTakenOver(error);
        return;
      }
      if (!isExpected(error)) throw error;
      const { message } = error as Error;
      const retryMsMax = this.#options.isSynced ? MARK_MS : RETRY_MS_MAX;
      this.#retryMs = Math.min(retryMsMax, Math.max(MARK_MS, this.#retryMs * 2));
      logger.warn("failed to archive; trying again", { error: message, "retry-ms": this.#retryMs });
    }
  }

  async #step(): Promise<void> {
    const { source, archive } = this.#options;
    if (!this.#isWriter()) {
      await this.#look();
      return;
    }
    // The object after the old position may be merged and removed by now, so its name may be free.
    if (this.#hasFollowed) this.#writer.position = null;
    this.#hasFollowed = false;
    if (!this.#isPrepared) await archive.prepare();
    this.#isPrepared = true;
    if (this.#writer.position === null) await this.#findTimeline();
    const target = source.committed();
    const isLast = this.#isStopped && source.isAlone();
    let archived = 0;
    while (archived < target && (await this.#writer.write(this.#marks, isLast))) {
      archived = this.#writer.position!.last.index;
      this.#dropMarks(archived);
      this.#options.onArchived();
    }
    await this.#checkOwner(archived > 0);
    this.#lookAfter();
  }

  /** Lets an instance without writes learn that it was replaced, as long as clients may ask it. */
  async #checkOwner(hasWritten: boolean): Promise<void> {
    const { source, clock, hasClients } = this.#options;
    const nowMs = clock.monotonicMs();
    const wallMs = clock.wallMs();
    // Only the wall clock goes on while a machine sleeps.
    const sinceMs = Math.max(nowMs - this.#ownedMs, wallMs - this.#ownedWallMs);
    const isDue = sinceMs >= TAKEOVER_LOOK_MS && source.isAlone() && hasClients();
    if (!hasWritten && !isDue) return;
    if (!hasWritten) await this.#writer.look();
    this.#ownedMs = nowMs;
    this.#ownedWallMs = wallMs;
  }

  /** Continues this cluster's timeline, or begins one. */
  async #findTimeline(): Promise<void> {
    const { clock, logger, archive } = this.#options;
    const found = await this.#writer.locate();
    const position = found ?? (await this.#writer.begin(clock.wallMs()));
    if (position === null) return;
    this.#lookedAt = -1;
    const { timeline, number, epoch } = position;
    this.#dropMarks(position.last.index);
    this.#options.onEpoch({ timeline, epoch });
    this.#options.onArchived();
    const fields = { archive: archive.store.url, timeline, number };
    logger.info(found === null ? "began a timeline in the archive" : "archiving", fields);
    if (found === null) await this.#compareRevisions();
  }

  /**
   * Members whose disks were all replaced begin an empty cluster, although the archive has their data. Clusters
   * from one template have the same id, and may have the same archive by mistake.
   */
  async #compareRevisions(): Promise<void> {
    const { source, logger, archive } = this.#options;
    const surveys = await surveyArchive(archive, timelinesOf(source.clusterId));
    const archived = newestRevision(surveys);
    const { revision } = source.applied();
    if (archived <= revision) return;
    const fields = { archive: archive.store.url, revision, "archived-revision": archived };
    const remedy = "restore it (cairn util restore), or give this cluster an archive of its own";
    logger.warn(`the archive has newer data of a cluster with this id: ${remedy}`, fields);
  }

  /** Finds out how far the leader has archived, so that the log before that can be removed. */
  async #look(): Promise<void> {
    const { source, clock } = this.#options;
    const nowMs = clock.monotonicMs();
    const entries = source.applied().index - this.neededAfter();
    if (entries < ENTRIES_PER_LOOK || nowMs - this.#lastLookMs < LOOK_MS) return;
    this.#lastLookMs = nowMs;
    await this.#writer.locate();
  }

  /** Runs the upkeep beside the log, after some objects. */
  #lookAfter(): void {
    const { logger, clock, objectsPerMerge } = this.#options;
    const { position } = this.#writer;
    if (position === null || this.#upkeepRun !== null) return;
    const { timeline, number } = position;
    const written = number - this.#lookedAt;
    const isDue = this.#lookedAt < 0 || written * LOOKS_PER_MERGE >= objectsPerMerge;
    if (!isDue || clock.monotonicMs() < this.#upkeepMs) return;
    this.#lookedAt = number;
    this.#upkeepRun = this.#upkeep
      .run(position)
      .then(
        (done) => {
          for (const message of done) logger.info(message, { timeline });
          this.#upkeepPauseMs = UPKEEP_PAUSE_MS;
        },
        (error: unknown) => {
          if (!isExpected(error)) throw error;
          this.#lookedAt = -1;
          this.#upkeepMs = clock.monotonicMs() + this.#upkeepPauseMs;
          const fields = { error: (error as Error).message, "retry-ms": this.#upkeepPauseMs };
          logger.warn("failed to maintain the archive; trying again", fields);
          this.#upkeepPauseMs = Math.min(2 * this.#upkeepPauseMs, UPKEEP_PAUSE_MS_MAX);
        },
      )
      .finally(() => {
        this.#upkeepRun = null;
      });
  }
}

function isExpected(error: unknown): boolean {
  return [ArchiveProblem, NewerFormat, ObjectStoreError].some((kind) => error instanceof kind);
}
