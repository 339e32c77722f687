/** The archive of a run: each member gets the real archiver, with a store that fails as networks do. */
import { ArchiveFiles, EncryptedStore, type LogSource } from "../../../src/archive/index.ts";
import { TEST_TOOLS } from "../../../src/archive/testing/archived-log.ts";
import { AesKey } from "../../../src/io/bun/aes-key.ts";
import {
  type Clock,
  DiskError,
  type ObjectKeys,
  RetryingStore,
  silentLogger,
} from "../../../src/io/index.ts";
import { PowerCut } from "../../../src/io/testing/fault-disk.ts";
import { SimClock } from "../../../src/io/testing/sim-clock.ts";
import { attachArchiver } from "../../../src/member/archive/attach-archiver.ts";
import type { ArchivedStart } from "../../../src/member/data/take-over.ts";
import { takeOver } from "../../../src/member/testing/take-over.ts";
import type { Member, MemberOptions } from "../../../src/server/index.ts";
import { WORLD_START_MS } from "../archive/stage.ts";
import { ProcessExit, type SimProcess } from "../world/sim-process.ts";
import { SimStore, type StoreQuality } from "../world/sim-store.ts";
import type { SimWorld } from "../world/sim-world.ts";

export interface ArchiveSettings {
  readonly intervalMs: number;
  readonly retentionMs: number;
  readonly objectsPerMerge: number;
  /** Nothing is acknowledged before it is archived, so the disk is only a cache. For one member. */
  readonly isSynced: boolean;
  readonly isEncrypted: boolean;
  readonly quality: StoreQuality;
}

export class SimArchive {
  readonly store: SimStore;
  /** Without faults, for those who look at the archive from outside. */
  readonly files: ArchiveFiles;
  readonly #settings: ArchiveSettings;
  readonly #tools: typeof TEST_TOOLS;
  readonly #keys: ObjectKeys | null;
  readonly #clock: Clock;
  readonly #starts = new Map<SimProcess, ArchivedStart>();

  constructor(world: SimWorld, settings: ArchiveSettings) {
    this.store = new SimStore(world, settings.quality);
    this.#settings = settings;
    this.#tools = { ...TEST_TOOLS, random: world.random("salt") };
    this.#keys = settings.isEncrypted ? keysOf(world) : null;
    this.#clock = Object.assign(new SimClock(), { wallMs: () => Number.MAX_SAFE_INTEGER });
    this.files = this.filesIn(this.store.inner);
  }

  filesIn(
    store: ConstructorParameters<typeof EncryptedStore>[0],
    clock = this.#clock,
  ): ArchiveFiles {
    const encrypted = new EncryptedStore(store, this.#keys, this.#tools);
    return new ArchiveFiles(encrypted, this.#tools, clock);
  }

  /** Returns whether the wall clock of a member has jumped. Nothing corrects such a clock. */
  hasWrongClock(): boolean {
    const trueMs = (process: SimProcess): number => WORLD_START_MS + process.world.nowMs;
    return [...this.#starts.keys()].some((process) => process.wallMs() !== trueMs(process));
  }

  #storeOf(process: SimProcess, life: Life): RetryingStore {
    return new RetryingStore(this.store.portOf(process), life.clock, this.#tools.random);
  }

  /** Takes the cluster over if the disk is empty, and then calls `ready`. */
  prepare(process: SimProcess, options: MemberOptions, ready: () => void): void {
    const life = new Life(process);
    const files = this.filesIn(this.#storeOf(process, life), life.clock);
    takeOver(files, { ...options, clock: life.clock }, this.#settings.isSynced).then(
      (start) => {
        this.#starts.set(process, start);
        life.soon(ready);
      },
      (error: Error) =>
        life.soon(() => {
          throw new ProcessExit(`archive: ${error.message}`);
        }),
    );
  }

  /** Archives a member until its process ends. Returns the function that ends it in good order. */
  attach(process: SimProcess, member: Member): (done: () => void) => void {
    const { intervalMs, retentionMs, objectsPerMerge } = this.#settings;
    const life = new Life(process);
    const { dataDirectory } = member.options;
    let isAttached = false;
    const disk = reportingPowerCuts(member.options.disk, () => isAttached);
    const feed = member.openFeed();
    const { begin, stop } = attachArchiver({
      archive: this.filesIn(this.#storeOf(process, life), life.clock),
      source: life.sourceOf(feed),
      clock: life.clock,
      logger: silentLogger,
      intervalMs,
      retentionMs,
      objectsPerMerge,
      feed,
      start: this.#starts.get(process)!,
      disk,
      dataDirectory,
      isInMemory: false,
      archiveIsOnlyCopy: this.#settings.isSynced,
      // Copies are restored at the end of a run.
      proofIntervalMs: 0,
      restoreCopy: () => Promise.reject(new Error("there is no other process")),
      exit: (error) =>
        life.soon(() => {
          // The cluster restarts a member that exits because of an injected disk failure.
          if (error instanceof DiskError) throw error;
          throw new ProcessExit(`${error.name}: ${error.message}`);
        }),
    });
    isAttached = true;
    void begin();
    return (done) => void stop(false).then(() => life.soon(done));
  }
}

/**
 * Wraps a disk or a file so that a power failure is a disk error, at which the archiver's loop ends instead of
 * rejecting a promise that nobody awaits. The disk has already scheduled the end of the process.
 */
function reportingPowerCuts(target, isEnabled: () => boolean) {
  const call = (name, args) => {
    try {
      const result = target[name](...args);
      return name === "open" ? reportingPowerCuts(result, isEnabled) : result;
    } catch (error) {
      if (!(error instanceof PowerCut && isEnabled())) throw error;
      throw new DiskError(name, "", "EIO", error.message);
    }
  };
  return new Proxy(target, {
    get: (_, name) =>
      typeof target[name] === "function" ? (...args) => call(name, args) : target[name],
  });
}

function keysOf(world: SimWorld): ObjectKeys {
  const secret = new Uint8Array(32);
  world.random("archive key").fill(secret);
  const key = new AesKey(secret);
  return { ids: () => [key.id], newest: async () => key, find: async () => key };
}

/**
 * One life of a process, for code that waits in promises. After its end nothing of it goes on, and an error that no
 * program survives ends it, wherever it is thrown.
 */
export class Life {
  readonly clock: Clock;
  readonly #process: SimProcess;
  readonly #number: number;

  constructor(process: SimProcess) {
    this.#process = process;
    this.#number = process.life;
    this.clock = {
      monotonicMs: () => process.monotonicMs(),
      wallMs: () => process.wallMs(),
      setTimer: (delayMs, fire) =>
        this.#isOver() ? { cancel() {} } : process.setTimer(delayMs, fire),
      soon: (fire) => this.soon(fire),
    };
  }

  soon(fire: () => void): void {
    if (!this.#isOver()) this.#process.soon(fire);
  }

  run(piece: () => void): void {
    if (this.#isOver()) return;
    try {
      piece();
    } catch (error) {
      this.#end(error);
    }
  }

  sourceOf(feed: LogSource): LogSource {
    return {
      clusterId: feed.clusterId,
      replay: feed.replay,
      leads: () => feed.leads(),
      hasLeader: () => feed.hasLeader(),
      termStart: () => feed.termStart(),
      isAlone: () => feed.isAlone(),
      isMember: (id) => feed.isMember(id),
      committed: () => feed.committed(),
      applied: () => feed.applied(),
      lastWriteIndex: () => feed.lastWriteIndex(),
      catchUp: () => this.#wait(() => feed.catchUp()),
      read: (after, bytesMax) => this.#wait(() => feed.read(after, bytesMax)),
      databaseBytes: () => feed.databaseBytes(),
      openIndex: () => feed.openIndex(),
      openDatabase: () => this.#wait(() => feed.openDatabase()),
      hash: () => this.#wait(() => feed.hash()),
    };
  }

  #wait<Result>(run: () => Promise<Result>): Promise<Result> {
    if (this.#isOver()) return new Promise(() => {});
    return run().catch((error) => {
      this.#end(error);
      return new Promise(() => {});
    });
  }

  #isOver(): boolean {
    return this.#process.life !== this.#number;
  }

  #end(error: unknown): void {
    this.soon(() => {
      throw error;
    });
  }
}
