/**
 * A replicated log with members that archive it. Every member sees the same entries, some of them
 * later than others, and more than one may take itself for the leader.
 */
import { setImmediate } from "node:timers/promises";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import type { FaultStore } from "../../io/testing/fault-store.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import type { Entry } from "../../raft/index.ts";
import { MachineFixture } from "../../state/machine/testing/machine-fixture.ts";
import type { Epoch } from "../catalog/own-timeline.ts";
import { ArchiveFiles } from "../format/archive-files.ts";
import type { ObjectTools } from "../format/envelope.ts";
import { restoreDatabase } from "../restore/restore-database.ts";
import type { LogSource } from "../timeline/log-source.ts";
import type { TakenOver } from "../timeline/taken-over.ts";
import { Archiver } from "../writer/archiver.ts";
import type { ArchiverOptions } from "../writer/archiver-options.ts";

export const TEST_TOOLS: ObjectTools = {
  nextTurn: async () => {},
  compression: {
    compress: async (bytes) => Bun.zstdCompressSync(bytes),
    decompress: async (bytes) => Bun.zstdDecompressSync(bytes),
  },
  newDigest: (algorithm) => {
    const hasher = new Bun.CryptoHasher(algorithm);
    return {
      update: (bytes) => void hasher.update(bytes),
      finish: () => new Uint8Array(hasher.digest()),
    };
  },
  random: new SeededRandom(1),
};

const PROOF_INTERVAL_MS = 3_600_000;

export interface Moment {
  readonly wallMs: number;
  readonly index: number;
  readonly revision: number;
}

export class ArchivedLog {
  readonly clock: SimClock;
  readonly machine = new MachineFixture(new FaultDisk());
  readonly entries: Entry[] = [];
  readonly logger = new RecordingLogger();
  /** Every entry with the time when it was applied and the revision after it. */
  readonly moments: Moment[] = [];
  readonly store: FaultStore;
  /** Used by the members that start from now on. */
  files: ArchiveFiles;

  constructor(store: FaultStore, clock: SimClock = new SimClock()) {
    this.clock = clock;
    this.store = store;
    this.files = new ArchiveFiles(store, TEST_TOOLS, this.clock);
  }

  apply(entry: Entry): void {
    this.entries.push(entry);
    this.machine.apply(entry);
    const wallMs = this.clock.wallMs();
    this.moments.push({ wallMs, index: entry.index, revision: this.machine.store.revision() });
  }

  async restoreCopy(timeline: string, index: number) {
    const disk = new FaultDisk();
    const moment = { kind: "entry", index } as const;
    const options = { disk, path: "db", moment, timeline, onProgress: () => {} };
    const { divergence } = await restoreDatabase(this.files, options);
    if (divergence !== null) throw new Error(divergence);
    return hashOf(new MachineFixture(disk));
  }

  /** Lets time pass, and calls to the store end. */
  async advance(ms: number): Promise<void> {
    const untilMs = this.clock.monotonicMs() + ms;
    do {
      // The store and the tools wait only for promises and for this clock, so one turn is enough.
      await setImmediate();
    } while (this.clock.runNext(untilMs));
  }
}

function hashOf(machine: MachineFixture) {
  machine.settle();
  const { hash, hashRevision: revision, compactRevision } = machine.hash();
  return { hash, revision, compactRevision };
}

/** Member that applied the log up to `appliedIndex` and dropped the entries up to `trimmedIndex`. */
export class ArchivingMember implements LogSource {
  readonly clusterId = 5n;
  readonly replay = { leaseTtlSecondsMin: 2, previousEtcdVersion: 0 };
  readonly #log: ArchivedLog;
  readonly archiver: Archiver;
  isLeading = false;
  /** False while it cannot reach the others, and does not know it. */
  isConnected = true;
  isAloneInCluster = false;
  memberIds: readonly bigint[] = [];
  takenOver: TakenOver | null = null;
  epoch: Epoch | null = null;
  appliedIndex = 0;
  trimmedIndex = 0;

  constructor(
    log: ArchivedLog,
    epoch: Epoch | null = null,
    options: Partial<ArchiverOptions> = {},
  ) {
    this.#log = log;
    const { clock, logger, files: archive } = log;
    this.archiver = new Archiver({
      archive,
      source: this,
      clock,
      logger,
      intervalMs: 1000,
      retentionMs: 0,
      objectsPerMerge: 10,
      epoch,
      instance: { id: archive.randomId(), host: "member", isSynced: false },
      needsArchive: false,
      mustFork: false,
      proofIntervalMs: PROOF_INTERVAL_MS,
      restoreCopy: (timeline, { index }) => log.restoreCopy(timeline, index),
      onProgress: () => {},
      onEpoch: (saved) => {
        this.epoch = saved;
      },
      onDiskFailure: (error) => {
        throw error;
      },
      onTakenOver: (error) => {
        this.takenOver = error;
      },
      ...options,
    });
    this.archiver.start();
  }

  leads(): boolean {
    return this.isLeading;
  }

  hasLeader(): boolean {
    return this.isLeading && this.isConnected;
  }

  termStart(): number {
    return 1;
  }

  isAlone(): boolean {
    return this.isAloneInCluster;
  }

  isMember(id: bigint): boolean {
    return this.memberIds.includes(id);
  }

  committed(): number {
    return this.appliedIndex;
  }

  applied() {
    const revision = this.#log.moments[this.appliedIndex - 1]?.revision ?? 1;
    return { index: this.appliedIndex, revision };
  }

  lastWriteIndex(): number {
    return this.#log.machine.machine.lastWriteIndex;
  }

  async catchUp(): Promise<boolean> {
    if (this.isConnected) this.appliedIndex = this.#log.entries.length;
    return this.isConnected;
  }

  async read(after: number, bytesMax: number): Promise<readonly Entry[] | null> {
    if (after < this.trimmedIndex) return null;
    return this.#log.entries.slice(after, Math.min(this.appliedIndex, after + bytesMax));
  }

  async hash() {
    this.appliedIndex = this.#log.entries.length;
    return { index: this.appliedIndex, ...hashOf(this.#log.machine) };
  }

  openIndex() {
    return null;
  }

  databaseBytes(): number {
    return this.#log.machine.database.sizeBytes();
  }

  async openDatabase() {
    const { database } = this.#log.machine;
    this.appliedIndex = this.#log.entries.length;
    database.commitNow();
    const snapshot = database.openSnapshot();
    return {
      appliedIndex: snapshot.appliedIndex,
      totalBytes: snapshot.totalBytes,
      readAt: (position: number, target: Uint8Array) => snapshot.readAt(position, target),
      close: () => snapshot.close(),
    };
  }
}
