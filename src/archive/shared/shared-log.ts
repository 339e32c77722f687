/** Appends a member's commands to a log that other programs append to as well, and gives it all committed entries. */
import { equalBytes } from "../../base/bytes.ts";
import { NewerFormat } from "../../base/newer-format.ts";
import { type ObjectStore, pause } from "../../io/index.ts";
import type { Entry } from "../../raft/index.ts";
import { successorOf } from "../catalog/current-timeline.ts";
import { ArchiveFiles, type ReadLogObject } from "../format/archive-files.ts";
import { ArchiveProblem, isArchiveError, UnsuitableStore } from "../format/archive-problem.ts";
import { bufferSizes } from "../format/buffer-sizes.ts";
import { digestOf } from "../format/envelope.ts";
import { SHARED, SHARING_VERSION, type Sharing, WriterState } from "../format/log-object.ts";
import { beginEpoch, type Instance, LEASE_MARGIN } from "../timeline/begin-epoch.ts";
import { recordClockStep } from "../timeline/clock-steps.ts";
import type { LogSource } from "../timeline/log-source.ts";
import { currentInstant } from "../timeline/ownership.ts";
import {
  OWNERSHIP_LEASE_MS,
  type Position,
  type SealedObject,
  sealNext,
} from "../timeline/timeline-end.ts";
import type { StartedTimeline } from "../writer/archiver-options.ts";
import { isSame, LogFollower, LostPosition } from "./log-follower.ts";
import { type AuditParts, SharedAudit } from "./shared-audit.ts";
import { ageOf, StoreClock } from "./store-clock.ts";
import { WriteTurns } from "./write-turns.ts";

const POLL_MS = 250;
/** Time after which a call that has waited for the log has certainly timed out. */
const WANTED_MS_MAX = 10_000;
/** Time after which an object is not sent again, because its callers have been told that it timed out. */
const ATTEMPT_MS_MAX = 7000;
const BACKLOG_BYTES_MAX = 64 << 20;
const AUDIT_OBJECTS = 32;
const AUDIT_INTERVAL_MS = 3_600_000;

/** The member's side of the log; see `server/sharing/sequencer.ts`. */
export interface SharingMember {
  isWatched(): boolean;
  demand(): "none" | "background" | "caller";
  awaitsAudit(): boolean;
  draft(
    after: Position["last"],
    bytesMax: number,
  ): { entries: Entry[]; renewals: Sharing["renewals"]; settle(): void };
  apply(entries: readonly Entry[], renewals?: Sharing["renewals"]): Promise<string | null>;
  onProgress(): void;
}

export interface SharedLogOptions extends Pick<AuditParts, "archive" | "logger" | "retentionMs"> {
  readonly source: LogSource;
  readonly instance: Instance;
  readonly started: StartedTimeline;
  readonly memoryLimitBytes: number;
  /** Called once if the member must stop serving. Unless that is final, it may download the store again. */
  readonly onLost: (reason: string, isFinal: boolean) => void;
  readonly onFailure: (error: Error) => void;
}

/** An object that was sent. Its commands go into no other until the owner of its number is known. */
interface Attempt extends SealedObject {
  readonly settle: () => void;
  readonly untilMs: number;
  /** Undefined while the latest request has had no response. */
  isStored: boolean | undefined;
}

export class SharedLog {
  readonly time: StoreClock;
  /** Why the latest step has failed; null if it has succeeded. */
  lastError: string | null = null;
  readonly #options: SharedLogOptions;
  readonly #follower: LogFollower;
  readonly #turns: WriteTurns;
  readonly #audit: SharedAudit;
  #member!: SharingMember;
  #attempt: Attempt | null = null;
  #auditing: Promise<void> | null = null;
  /** Arrival of the latest call that waits for the end of the log. */
  #wantedMs = Number.NEGATIVE_INFINITY;
  /** Time until which a replaced exclusive owner may still serve reads. */
  #leaseEndMs = 0;
  #ownerHost: string | undefined;
  #alarm = new AbortController();
  #step = Promise.withResolvers<void>();
  #isStopped = false;

  constructor(options: SharedLogOptions) {
    const { archive, started, memoryLimitBytes } = options;
    const { end, creator, corruption } = started;
    const sizes = bufferSizes(memoryLimitBytes);
    this.#options = options;
    this.time = new StoreClock(archive.clock);
    // The download has just ended. Nothing is dated by this estimate, because every call first reads the log.
    this.time.observe(archive.store.latestDateMs!(), currentInstant(archive.clock));
    const backlogBytes = Math.min(BACKLOG_BYTES_MAX, memoryLimitBytes / 16);
    this.#follower = new LogFollower(archive, end, creator, backlogBytes);
    this.#turns = new WriteTurns(archive);
    this.#audit = new SharedAudit({ ...options, archive: this.#forAudits(), sizes, corruption });
    this.#noteTakeover(end, end.leaseMs);
  }

  start(member: SharingMember): void {
    this.#member = member;
    this.#run().catch(this.#options.onFailure);
  }

  /** Gives a running audit some time to finish. Every acknowledged write is in the bucket already. */
  async stop(limitMs: number): Promise<void> {
    const finished = new AbortController();
    if (limitMs > 0 && this.#auditing !== null) {
      void this.#auditing.then(() => finished.abort());
      await pause(this.#options.archive.clock, limitMs, finished.signal);
    }
    this.#isStopped = true;
    this.#audit.bases.stop();
    this.wake();
  }

  wake(): void {
    this.#alarm.abort();
  }

  isRecent(): boolean {
    return this.#follower.isRecent();
  }

  /** Returns whether everything that was committed by a monotonic time is applied. If not, the log is read. */
  hasReached(timeMs: number): boolean {
    if (this.#follower.seen.monotonicMs > timeMs) return true;
    this.#wantedMs = Math.max(this.#wantedMs, timeMs);
    this.wake();
    return false;
  }

  /** Describes the exclusive owner of the log, or returns null if none may be running. */
  owner(end: Position = this.#follower.end): string | null {
    const { creator, isRollback } = this.#options.started;
    const isNew = isRollback ? end.number === 1 : end.number === 0 && creator?.startsWith(SHARED);
    if (isOpen(end) || isNew || end.state !== WriterState.running) return null;
    return `a program${this.#ownerHost ? ` on ${this.#ownerHost}` : ""} without the option "shared"`;
  }

  needsTakeover(): boolean {
    const isWaiting = this.#options.archive.clock.monotonicMs() < this.#leaseEndMs;
    return (isWaiting || !isOpen(this.#follower.end)) && this.defect() === null;
  }

  defect(): string | null {
    return this.#options.archive.conditions.defect();
  }

  auditState(): "none" | "due" | "running" {
    if (this.#auditing !== null) return "running";
    const { sharing, number } = this.#follower.end;
    if (sharing === undefined || this.defect() !== null) return "none";
    const isOld = this.time.earliestMs() - sharing.auditMs >= AUDIT_INTERVAL_MS;
    return isOld || number - sharing.auditNumber >= AUDIT_OBJECTS ? "due" : "none";
  }

  async #run(): Promise<void> {
    const { archive, logger, onLost } = this.#options;
    while (!this.#isStopped) {
      this.#alarm = new AbortController();
      try {
        const restMs = await this.#nextStep();
        if (restMs > 0) await pause(archive.clock, restMs, this.#alarm.signal);
        else this.lastError = null;
      } catch (error) {
        if (this.#isStopped) break;
        if (error instanceof LostPosition || error instanceof NewerFormat) {
          const lost = error instanceof LostPosition ? error : null;
          if (lost?.isDetached) await this.#withdraw();
          await this.stop(0);
          onLost(error.message, lost?.isFinal ?? true);
          break;
        }
        if (!isArchiveError(error)) throw error;
        if (this.lastError === null)
          logger.warn("failed to use the bucket; retrying", { error: error.message });
        this.lastError = error.message;
        await pause(archive.clock, POLL_MS);
      } finally {
        this.#step.resolve();
        this.#step = Promise.withResolvers();
      }
    }
  }

  /** Does the most urgent work, or returns the time for which there is none. */
  async #nextStep(): Promise<number> {
    const { clock } = this.#options.archive;
    const { seen, end } = this.#follower;
    const nowMs = clock.monotonicMs();
    const ageMs = ageOf(clock, seen);
    const isRead = this.#wantedMs >= Math.max(seen.monotonicMs, nowMs - WANTED_MS_MAX);
    const mayWrite = this.#mayWriteAfter(end);
    const waitMs = mayWrite ? Math.max(this.#leaseEndMs, this.#turns.nextMs) - nowMs : POLL_MS;
    if (waitMs <= 0) {
      const isDoubtful = this.#attempt?.isStored || this.lastError !== null;
      if (isDoubtful || !this.isRecent() || this.#turns.isOutdated(ageMs)) await this.#catchUp();
      await this.#append();
    } else if (isRead) await this.#catchUp();
    else if (this.#member.demand() === "none" && !this.#member.isWatched()) return waitMs;
    else if (ageMs >= POLL_MS) await this.#catchUp();
    else return Math.max(1, Math.min(POLL_MS - ageMs, waitMs));
    return 0;
  }

  /** Only a caller's write displaces an exclusive owner. */
  #mayWriteAfter(end: Position): boolean {
    if (this.#isStopped || this.defect() !== null) return false;
    const demand = this.#member.demand();
    if (demand === "caller") return true;
    return (demand === "background" || this.#isAuditWanted()) && this.owner(end) === null;
  }

  /** Returns whether the latest read of the log is older than a slow bucket could explain. */
  #wasFrozen(): boolean {
    return ageOf(this.#options.archive.clock, this.#follower.seen) > WANTED_MS_MAX;
  }

  #isAuditWanted(): boolean {
    return this.auditState() === "due" && this.#member.awaitsAudit();
  }

  async #append(): Promise<void> {
    const { store, clock } = this.#options.archive;
    const { end } = this.#follower;
    const sentMs = clock.monotonicMs();
    if (this.#wasFrozen() || sentMs < this.#leaseEndMs || !this.#mayWriteAfter(end)) return;
    if (isOpen(end)) {
      if (this.#attempt !== null && sentMs > this.#attempt.untilMs) {
        this.#attempt.settle();
        this.#attempt = null;
      }
      // After an unknown outcome, the same bytes are sent again.
      this.#attempt ??= await this.#draft(end);
      const { file, bytes } = this.#attempt;
      this.#attempt.isStored = await store.create(file.name, bytes, true);
      this.#turns.noteRace(end, this.#attempt.isStored, sentMs).catch(this.#ignoreOutage);
    } else await this.#takeOver(end);
    await this.#catchUp();
  }

  /** Ends the epoch of an exclusive owner, or begins to share a new store. */
  async #takeOver(known: Position): Promise<void> {
    const archive = this.#options.archive.withWallClock(() => this.time.nowMs());
    await archive.requireAtomicity();
    const isNeeded = (end: Position): boolean =>
      !isOpen(end) && end.isComplete && successorOf(end) === "" && this.#mayWriteAfter(end);
    await beginEpoch(archive, this.#options.instance, known, {
      keepsRevision: true,
      token: SHARED,
      check: (end) => (isNeeded(end) ? undefined : "outdated"),
    });
  }

  async #draft(end: Position): Promise<Attempt> {
    const { archive, instance, source, memoryLimitBytes } = this.#options;
    const { objectBytes } = bufferSizes(memoryLimitBytes);
    const { entries, renewals, settle } = this.#member.draft(end.last, objectBytes);
    const untilMs = archive.clock.monotonicMs() + ATTEMPT_MS_MAX;
    const entry = entries.at(-1);
    const last = entry
      ? { index: entry.index, term: entry.term, digest: digestOf(archive.tools, entry.data) }
      : end.last;
    const [nowMs, previousMs] = [this.time.nowMs(), end.wallMs ?? 0];
    // The estimates of two programs differ a little. An exclusive owner's clock may have been far ahead.
    const wallMs = previousMs - nowMs > WANTED_MS_MAX ? nowMs : Math.max(nowMs, previousMs);
    const { auditNumber = end.number, auditMs = 0 } = end.sharing ?? {};
    // Renewals and expiries never wait for an audit, but may be all that a store receives.
    const isOverdue = this.auditState() === "due" && end.number - auditNumber >= 2 * AUDIT_OBJECTS;
    const claimsAudit = isOverdue || this.#isAuditWanted();
    if (wallMs < previousMs)
      await recordClockStep(archive, end.timeline, end.last.index + 1, previousMs, wallMs);
    const sealed = await sealNext(archive, end, {
      epoch: end.epoch,
      isComplete: true,
      takeover: null,
      instance: instance.id,
      wallMs,
      // An exclusive successor waits this out, and so frees no name that a program still trusts.
      leaseMs: OWNERSHIP_LEASE_MS,
      state: WriterState.running,
      writeIndex: source.lastWriteIndex(),
      last,
      entries,
      marks: [{ wallMs, index: last.index, revision: source.applied().revision }],
      sharing: {
        version: SHARING_VERSION,
        auditNumber: claimsAudit ? end.number + 1 : auditNumber,
        auditMs: claimsAudit ? wallMs : auditMs,
        renewals,
      },
    });
    return { ...sealed, settle, untilMs, isStored: undefined };
  }

  async #catchUp(): Promise<void> {
    const { archive, instance } = this.#options;
    const attempt = this.#attempt;
    const found = await this.#follower.read(attempt);
    const { objects } = found;
    this.time.observe(archive.store.latestDateMs!(), found.seen);
    const own = attempt !== null && isSame(attempt.object, objects[0]) ? attempt : null;
    if (objects.length > 0) {
      if (own !== null && this.defect() !== null) throw new LostPosition(this.defect()!, true);
      if (own === null && attempt?.isStored !== false) await this.#withdraw();
      if (this.#isStopped) return;
      this.#attempt = null;
      own?.settle();
      for (const [at, object] of objects.entries()) {
        checkContinues(object);
        this.#noteTakeover(object, (objects[at - 1] ?? this.#follower.end).leaseMs);
        this.#turns.noteObject(object, object.instance === instance.id);
      }
      const entries = objects.flatMap((object) => object.entries);
      const obstacle = await this.#member.apply(entries, objects.at(-1)!.sharing?.renewals);
      if (obstacle !== null) throw new LostPosition(obstacle);
    }
    if (this.#isStopped) return;
    this.#follower.advance(found);
    if (own !== null && own.object.sharing!.auditNumber === own.object.number) {
      this.#auditing ??= this.#runAudit();
    }
    this.#member.onProgress();
  }

  /** `leaseMs` is the lease of the owner that the object may have replaced. */
  #noteTakeover({ takeover }: Pick<Position, "takeover">, leaseMs: number): void {
    const nowMs = this.#options.archive.clock.monotonicMs();
    this.#leaseEndMs = takeover?.token === SHARED ? nowMs + leaseMs * LEASE_MARGIN : 0;
    this.#ownerHost = takeover?.host ?? this.#ownerHost;
  }

  /** Removes an object of this program that is certainly not part of the log. */
  async #withdraw(): Promise<void> {
    if (this.#attempt === null) return;
    const { archive } = this.#options;
    const { file, bytes } = this.#attempt;
    const stored = await archive.store.read(file.name).catch(this.#ignoreOutage);
    if (stored && equalBytes(stored, bytes)) await archive.cleanUp([file.name]);
  }

  async #runAudit(): Promise<void> {
    const errors = await this.#audit.run(this.#follower.end).catch((error: unknown) => [error]);
    this.#auditing = null;
    if (this.#isStopped) return;
    for (const error of errors) {
      this.#ignoreOutage(error);
      this.#options.logger.warn("archive maintenance failed", { error: (error as Error).message });
    }
    this.#member.onProgress();
  }

  readonly #ignoreOutage = (error: unknown): void => {
    if (!isArchiveError(error)) this.#options.onFailure(error as Error);
  };

  /** Returns an archive that checks the log before each change, because an audit may thaw in a replaced bucket. */
  #forAudits(): ArchiveFiles {
    const { store, tools, clock, conditions } = this.#options.archive;
    const confirm = async (): Promise<void> => {
      const sinceMs = clock.monotonicMs();
      while (!this.#isStopped && !this.isRecent() && !this.hasReached(sinceMs)) {
        if (clock.monotonicMs() - sinceMs > WANTED_MS_MAX) break;
        await this.#step.promise;
      }
      if (this.#isStopped || this.#wasFrozen()) throw new ArchiveProblem("it was interrupted");
    };
    const checked: ObjectStore = {
      url: store.url,
      read: (name) => store.read(name),
      list: (prefix) => store.list(prefix),
      create: (name, bytes) => confirm().then(() => store.create(name, bytes)),
      remove: (name) => confirm().then(() => store.remove(name)),
    };
    // The latest response tells the time even if this machine was suspended.
    const nowMs = (): number => Math.max(this.time.nowMs(), store.latestDateMs!());
    return new ArchiveFiles(checked, tools, clock, conditions).withWallClock(nowMs);
  }
}

/** Returns whether any sharing program may create the next object. */
function isOpen({ sharing, takeover }: Position): boolean {
  return sharing !== undefined || takeover?.token === SHARED;
}

/** Throws LostPosition if only a download can tell how to continue after an object. */
function checkContinues({ isComplete, takeover, sharing }: ReadLogObject): void {
  if (takeover?.successor || takeover?.revisionBump)
    throw new LostPosition("the store was restored");
  if (!isComplete || (sharing?.version ?? 0) > SHARING_VERSION)
    throw new LostPosition("another kind of instance has written to the store");
}

/** Throws ArchiveProblem unless the log that ends at a position can be shared. Null stands for a new store. */
export function checkSharable({ store }: ArchiveFiles, end: Position | null): void {
  if (!store.latestDateMs?.()) {
    throw new UnsuitableStore(`${store.url} cannot be shared, because it sends no Date header`);
  }
  if (end?.isComplete === false) {
    throw new ArchiveProblem(
      `${store.url} cannot be shared, because it is a backup that may lack writes; ` +
        'stop its member, and then use it once without the option "shared"',
    );
  }
  if ((end?.sharing?.version ?? 0) > SHARING_VERSION) {
    throw new ArchiveProblem(`a later release shares ${store.url}; upgrade this program`);
  }
}
