/**
 * A place where a member runs: a process, a disk, and the real Member while it is up. It is started, stopped
 * in good order, killed, loses its power, is stopped and goes on, and may begin anew with an empty disk.
 */

import { budget } from "../../../src/base/budget.ts";
import { type ObjectStore, RetryingStore, silentLogger } from "../../../src/io/index.ts";
import type { Config } from "../../../src/member/settings/index.ts";
import type { MemberOptions } from "../../../src/server/index.ts";
import { Member } from "../../../src/server/index.ts";
import { openFiles } from "../../../src/server/wiring/member-state.ts";
import { type RemoteCluster, StartProblem } from "../../../src/storage/index.ts";
import { forbidDivergence } from "../oracles/forbid-divergence.ts";
import type { MemberOracles } from "../oracles/member-oracles.ts";
import { SimDisk } from "../world/sim-disk.ts";
import { SimMemory } from "../world/sim-memory.ts";
import type { SimNetwork } from "../world/sim-network.ts";
import { type ProcessEnd, ProcessExit, SimProcess } from "../world/sim-process.ts";
import type { SimStore } from "../world/sim-store.ts";
import { SimTransport } from "../world/sim-transport.ts";
import type { SimWorld } from "../world/sim-world.ts";
import type { Age } from "./age.ts";
import { DEFAULT_FLAGS, optionsOfFlags, type RandomSettings } from "./random-settings.ts";
import { Life, type SimArchive } from "./sim-archive.ts";

export interface SimMemberParts {
  readonly world: SimWorld;
  readonly network: SimNetwork;
  readonly settings: RandomSettings;
  /** Replaces options of all members. */
  readonly overrides?: Partial<MemberOptions>;
  readonly oracles: MemberOracles;
  /** Null or absent if the cluster is new. */
  readonly age?: Age | null;
  /** Null for members that archive nothing. */
  readonly archive: SimArchive | null;
  /** Null or absent without --witness. */
  readonly witness?: SimStore | null;
  /** The program ended by itself. */
  readonly onEnd: (member: SimMember, end: ProcessEnd) => void;
}

export type Beginning =
  | {
      readonly kind: "new";
      readonly initialCluster: string;
      /** Name of the member whose place this one takes. */
      readonly successorOf?: string;
    }
  | { readonly kind: "join"; readonly initialCluster: string; readonly remote: RemoteCluster };

const REMOVED_GRACE_ELECTIONS = 4;
/** Share of the steps of entries that pause as early as they can, and end their turn. */
const LONG_ENTRIES_SHARE = 0.6;
const LONG_ENTRY_UNITS = 5000;

const LOGGER = { ...silentLogger, named: () => LOGGER, setLevel() {} };

export class SimMember {
  readonly name: string;
  readonly process: SimProcess;
  readonly memory: SimMemory;
  disk: SimDisk;
  /** Replaces drawn flags. */
  flags: Partial<Config> = {};
  member: Member | null = null;
  /** 0n before the first start. */
  memberId = 0n;
  /** All ids that ran here. */
  readonly pastIds = new Set<bigint>();
  isReady = false;
  hasBeenReady = false;
  /** Calls that end when the listeners close. */
  readonly openCalls = new Set<{ abort(): void }>();
  /** Its power goes a few operations after it next sweeps a compaction, or takes a snapshot. */
  readonly crashNext = { sweep: false, snapshot: false };
  /** It refused to start, or was removed: it is not started again with this disk. */
  isRetired = false;
  isRemoved = false;
  /** Another member took its place from the archive, and it may not know yet. */
  isReplaced = false;
  /** Its disk holds damage that the member must find. */
  isRotten = false;
  starts = 0;
  /** The latest times at which it started or resumed, and at which it led. */
  returnedMs = 0;
  ledMs = Number.NEGATIVE_INFINITY;
  beginning: Beginning;
  /** Called at each start, before the member talks to its peers. */
  beforeStart: (member: Member, transport: SimTransport) => void = () => {};
  #transport: SimTransport | null = null;
  /** Whether it looks at its archive before it starts. */
  #isPreparing = false;
  #endArchive = (done: () => void): void => done();
  #stopping: Member | null = null;
  #isClosed = false;
  readonly #parts: SimMemberParts;

  constructor(name: string, beginning: Beginning, parts: SimMemberParts) {
    this.name = name;
    this.beginning = beginning;
    this.#parts = parts;
    this.process = new SimProcess(parts.world, name);
    this.process.onEnd = (end) => this.#ended(end);
    this.memory = new SimMemory(parts.world);
    this.disk = this.#newDisk();
  }

  get oracles(): MemberOracles {
    return this.#parts.oracles;
  }

  get peerUrl(): string {
    return `http://${this.#memberName}.test:2380`;
  }

  get #memberName(): string {
    const { beginning } = this;
    return (beginning.kind === "new" ? beginning.successorOf : undefined) ?? this.name;
  }

  get isUp(): boolean {
    return this.member !== null || this.#isPreparing;
  }

  get isRunning(): boolean {
    return this.isUp && !this.process.isPaused;
  }

  /** Null while it serves nobody. A stopped process takes calls too: they wait. */
  get services() {
    return this.#isClosed ? null : (this.member?.services ?? null);
  }

  /** Starts the program on what the disk holds. */
  start(): void {
    if (this.isUp || this.isRetired) return;
    this.starts++;
    this.returnedMs = this.#parts.world.nowMs;
    this.#parts.world.note(`start ${this.name}`);
    this.process.enter(() => this.#start());
  }

  /** Ends in good order, leadership handed over first. */
  stop(done: () => void = () => {}): void {
    const { member } = this;
    if (member === null || this.#stopping === member) return;
    this.#stopping = member;
    this.#parts.world.note(`stop ${this.name}`);
    this.process.input(0, () => {
      if (this.member !== member) return;
      member.handOver(() => {
        if (this.member !== member) return;
        // The listeners close before the member does.
        this.#isClosed = true;
        for (const call of this.openCalls) call.abort();
        this.openCalls.clear();
        this.#endArchive(() => {
          member.stop(() => {
            this.#parts.world.note(`stopped ${this.name}`);
            this.#down();
            this.disk.kill();
            done();
          });
        });
      });
    });
  }

  /** kill -9: files stay as they are, what was not synced is only in memory. */
  kill(): void {
    if (!this.isUp) return;
    this.#parts.world.note(`kill ${this.name}`);
    this.#down();
    this.disk.kill();
  }

  /** The power goes: what was not synced may be lost or torn. Also where the program ended before. */
  losePower(seed: number): void {
    this.#parts.world.note(`power ${this.name}`);
    this.#transport?.vanish();
    if (this.isUp) this.#down();
    this.disk.crash(seed);
  }

  pause(): void {
    this.#parts.world.note(`pause ${this.name}`);
    this.process.pause();
  }

  resume(): void {
    this.returnedMs = this.#parts.world.nowMs;
    this.#parts.world.note(`resume ${this.name}`);
    this.process.resume();
  }

  /** A new member on the same machine: nothing of the old one is left. */
  wipe(beginning: Beginning): void {
    if (this.isUp) this.#down();
    this.#parts.world.note(`wipe ${this.name}`);
    this.disk = this.#newDisk();
    this.beginning = beginning;
    this.isRetired = false;
    this.isRemoved = false;
    this.isRotten = false;
    this.memberId = 0n;
  }

  #newDisk(): SimDisk {
    const disk = new SimDisk(this.process);
    disk.sizeBytes = this.#parts.settings.diskBytes();
    disk.capacityBytes = disk.sizeBytes;
    disk.makeDirectory("/data");
    disk.syncDirectory("/");
    return disk;
  }

  #start(): void {
    const { archive, network, oracles } = this.#parts;
    const { process } = this;
    const transport = new SimTransport(process, network, oracles);
    this.#transport = transport;
    const options = this.#options(transport);
    this.#parts.age?.prepare(options, archive !== null);
    if (archive === null) {
      this.#open(options, transport);
      return;
    }
    this.#isPreparing = true;
    archive.prepare(process, options, () => {
      this.#isPreparing = false;
      this.#open(options, transport);
    });
  }

  #options(transport: SimTransport): MemberOptions {
    const { process } = this;
    const { flags, walSegmentBytes } = this.#parts.settings.next(this.name);
    this.#parts.world.note(`flags ${this.name} ${JSON.stringify(flags)}`);
    return {
      ...optionsOfFlags({ ...DEFAULT_FLAGS, ...flags, ...this.flags }, LOGGER),
      walSegmentBytes,
      memory: this.memory,
      ...this.#parts.overrides,
      ...this.#identity(),
      disk: this.disk,
      clock: process,
      random: process.random(),
      witness: this.#witnessStore(),
      transport,
      onDiskFailure: (error) => {
        throw new ProcessExit(`disk ${error.code}: ${error.message}`);
      },
      onRemoved: () => this.#endRemoved(),
    };
  }

  /** The store stops with the process, although promises of the member may still be settling. */
  #witnessStore(): ObjectStore | undefined {
    const { process } = this;
    const port = this.#parts.witness?.portOf(process);
    return port && new RetryingStore(port, new Life(process).clock, process.random());
  }

  #open(options: MemberOptions, transport: SimTransport): void {
    const { archive, oracles, world } = this.#parts;
    const { process } = this;
    let member: Member;
    try {
      member = new Member(options, openFiles(options));
    } catch (error) {
      if (error instanceof StartProblem) throw new ProcessExit(`refused: ${error.message}`);
      throw error;
    }
    this.member = member;
    this.memberId = member.memberId;
    this.pastIds.add(member.memberId);
    transport.memberId = member.memberId;
    transport.leaseSettings = options;
    oracles.watch(this.name, member);
    oracles.space.watch(this, member);
    forbidDivergence(member);
    this.#parts.age?.watch(member);
    const { store, stateMachine } = member.state;
    const apply = stateMachine.apply.bind(stateMachine);
    const random = world.random(`long entries of ${this.name}`);
    stateMachine.apply = (...entry) => {
      // As if it changed thousands of keys.
      if (random.chance(LONG_ENTRIES_SHARE)) budget.spend(LONG_ENTRY_UNITS);
      const isDone = apply(...entry);
      if (!isDone && !store.isSettled()) this.#crashSoon("sweep");
      return isDone;
    };
    const { database } = member.state.storage;
    stateMachine.needsSpill = () => database.areCommitsHeld() && database.pendingWrites() > 1;
    const sweep = store.compactionStep.bind(store);
    store.compactionStep = (rowsMax) => {
      this.#crashSoon("sweep");
      return sweep(rowsMax);
    };
    transport.onSnapshotTaken = () => this.#crashSoon("snapshot");
    this.isReady = false;
    if (archive !== null) this.#endArchive = archive.attach(process, member);
    const ready = () => {
      this.isReady = true;
      this.hasBeenReady = true;
      world.note(`ready ${this.name}`);
    };
    this.beforeStart(member, transport);
    member.start(ready, (problem) => {
      throw new ProcessExit(`refused: ${problem.message}`);
    });
  }

  /** As the program does: it goes on for a moment, because nobody else may know yet that the removal is committed. */
  #endRemoved(): void {
    this.isRemoved = true;
    this.isRetired = true;
    const { electionTimeoutMs } = this.member!.options;
    this.process.setTimer(REMOVED_GRACE_ELECTIONS * electionTimeoutMs, () => {
      throw new ProcessExit("removed");
    });
  }

  #crashSoon(after: "sweep" | "snapshot"): void {
    if (!this.crashNext[after]) return;
    this.crashNext[after] = false;
    const { disk } = this;
    const operations = this.#parts.world.random(`crash ${this.name}`).below(30);
    disk.crashAfter = Math.min(disk.crashAfter, disk.operationCount + operations);
  }

  #identity() {
    const { beginning } = this;
    const name = this.#memberName;
    return {
      name,
      dataDirectory: "/data",
      walDirectory: "/data/member/wal",
      initialPeerUrls: [this.peerUrl],
      initialCluster: beginning.initialCluster,
      initialClusterState: beginning.kind === "new" ? ("new" as const) : ("existing" as const),
      clusterToken: "token",
      ...(beginning.kind === "join" ? { remoteCluster: beginning.remote } : {}),
      clientUrls: [`http://${name}.test:2379`],
    };
  }

  #down(): void {
    this.process.end();
    this.#isClosed = false;
    this.#isPreparing = false;
    this.#endArchive = (done) => done();
    this.openCalls.clear();
    this.#transport?.stop();
    this.#transport = null;
    this.member = null;
    this.isReady = false;
  }

  #ended(end: ProcessEnd): void {
    this.#down();
    this.#parts.onEnd(this, end);
  }
}
