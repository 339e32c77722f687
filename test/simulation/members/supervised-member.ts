/**
 * Runs the real supervisor in a simulated process, as its host and its platform. An object of this class stands for
 * one member. When the supervisor restarts that member, a successor continues with the same process and disk.
 */
// A member loads these modules on demand, which would take real time in the middle of a simulation.
import "../../../src/member/archive/archive-member.ts";
import "../../../src/member/archive/shared-start.ts";
import "../../../src/member/data/archive-copy.ts";
import "../../../src/member/recovery/survivor-archive.ts";
import "../../../src/member/restore/restore-ports.ts";
import "../../../src/member/self-managed/managed-start.ts";
import { memberPaths } from "../../../src/base/member-paths.ts";
import type { RootLogger } from "../../../src/io/bun/log/index.ts";
import { type Disk, isNoSpace } from "../../../src/io/index.ts";
import type { MemberListener } from "../../../src/member/network/listeners.ts";
import type {
  Environment,
  ListenerHooks,
  Platform,
  StartRequest,
} from "../../../src/member/platform.ts";
import type { Ending, MemberHost, RunningMember } from "../../../src/member/running-member.ts";
import type { PeerFinder, SurveyRequest } from "../../../src/member/self-managed/survey.ts";
import type { Config } from "../../../src/member/settings/index.ts";
import { Supervisor } from "../../../src/member/supervisor.ts";
import type { Message } from "../../../src/raft/index.ts";
import type { PeerState } from "../../../src/self-managed/index.ts";
import type { Member, MemberOptions } from "../../../src/server/index.ts";
import type { RemoteCluster } from "../../../src/storage/index.ts";
import type { Bucket } from "../archive/bucket.ts";
import { copyDirectory, WAL_SEGMENT_BYTES, withSmallFiles } from "../archive/disks.ts";
import type { Stage } from "../archive/stage.ts";
import { forbidDivergence } from "../oracles/forbid-divergence.ts";
import { SimDisk } from "../world/sim-disk.ts";
import type { SimNetwork } from "../world/sim-network.ts";
import { SimProcess } from "../world/sim-process.ts";
import { SimTransport } from "../world/sim-transport.ts";
import { DEFAULT_FLAGS, optionsOfFlags } from "./random-settings.ts";

export const DATA_DIRECTORY = "/data";

const PATHS = memberPaths(DATA_DIRECTORY, "");
/** Scripted scenarios run with these flags. Random runs replace many of them. */
const DEFAULT_CONFIG: Config = {
  ...DEFAULT_FLAGS,
  "data-dir": DATA_DIRECTORY,
  "wal-dir": PATHS.walDirectory,
  "election-timeout": 1500,
  "heartbeat-interval": 300,
  "backend-batch-interval": 1000,
  "snapshot-count": 50,
  "snapshot-catchup-entries": 20,
  isCatchupAutomatic: false,
  "max-snapshots": 2,
  "page-cache-bytes": 1 << 20,
  "compaction-batch-limit": 20,
  "compaction-sleep-interval": 5,
  "downgrade-check-time": 0,
  "scrub-interval": 0,
  "initial-cluster-token": "token",
  "archive-retention": 0,
  "shutdown-grace-period": 9000,
};
/** Informational log messages that are added to the trace. */
const TRACED = /archiv|timeline|restor|manag|no data|elected/;

/** What a simulation provides for its members. */
export interface Surroundings extends Pick<Environment, "objectsPerMerge" | "hasQuorum"> {
  /** Only those of the first member of a process are read. */
  readonly flags: Partial<Config>;
  readonly options?: Partial<MemberOptions>;
  readonly host?: Partial<MemberHost>;
  readonly network: SimNetwork;
  /** Null for a member without --archive. */
  readonly bucket: Bucket | null;
  /** Whether the member runs as `cairn follow` runs it. */
  readonly followsEtcd?: boolean;
  /** Needed with --self-managed. */
  readonly finder?: PeerFinder;
  /** Returns what the running members report about their cluster. */
  remoteCluster(): RemoteCluster | undefined;
}

/** Like the real transport, it sends nothing after it was stopped, and rejects the messages of other clusters. */
class ClusterTransport extends SimTransport {
  clusterId = 0n;
  sentCount = 0;

  override arrive(from: ClusterTransport, messages: readonly Message[]): void {
    if (from.clusterId === this.clusterId) super.arrive(from, messages);
  }

  override send(messages: readonly Message[]): void {
    this.sentCount += messages.length;
    if (this.isUp) super.send(messages);
  }
}

class SimListener implements MemberListener {
  readonly address = { path: "" };
  readonly abortCalls: (() => void)[] = [];
  idleMs = 0;
  #isStarted = false;
  #isStopped = false;
  #isRefusing = false;

  get isOpen(): boolean {
    return this.servesProbes && !this.#isRefusing;
  }

  get servesProbes(): boolean {
    return this.#isStarted && !this.#isStopped;
  }

  /** No request is read before `start`, so a simulated client cannot tell whether the port is open. */
  openEarly(): void {}

  async start(): Promise<void> {
    this.#isStarted = true;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const abort of this.abortCalls.splice(0)) abort();
  }

  refuseClients(isRefusing: boolean): void {
    this.#isRefusing = isRefusing;
  }
}

export abstract class SupervisedMember {
  readonly stage: Stage;
  readonly name: string;
  readonly process: SimProcess;
  readonly disk: SimDisk;
  member: Member | null = null;
  /** The next member of the same process. */
  successor: this | null = null;
  /** See `PeerSide.opened`. */
  cutOver: (() => Promise<void>) | null = null;
  endMs = Number.POSITIVE_INFINITY;
  readonly #clientPort = new SimListener();
  #peerPort: { listener: SimListener; respond: ListenerHooks["respondToSurvey"] } | null = null;
  #transport: ClusterTransport | null = null;
  #running: RunningMember | null = null;
  /** The member's progress at the moment when its disk refused space. */
  #progressAtRefusal: string | undefined;

  /** Starts a process with a copy of `disk`, unless the member continues the process of a `predecessor`. */
  constructor(stage: Stage, name: string, disk: Disk | null, predecessor?: SupervisedMember) {
    this.stage = stage;
    this.name = name;
    this.process = predecessor?.process ?? new SimProcess(stage.world, name);
    this.process.onEnd = (end) => this.crash(end.kind === "broken" ? end.error : end);
    if (predecessor?.disk === disk) this.disk = predecessor.disk;
    else {
      this.disk = this.createDisk();
      this.disk.makeDirectory(DATA_DIRECTORY);
      if (disk !== null) copyDirectory(disk, this.disk, DATA_DIRECTORY);
    }
    if (predecessor === undefined) this.process.soon(() => this.#supervise());
  }

  protected abstract surroundings(): Surroundings;
  protected abstract createSuccessor(): this;
  /** Called before the member starts. */
  protected abstract opened(member: Member): void;
  /** Called when the process exits with an error. It must call `exit` or `crash`. */
  protected abstract failed(error: Error): void;
  /** Called when the process has ended, or with the ending "restarted" before a successor is created. */
  protected abstract closed(ending: string, reason: string): void;
  protected createDisk(): SimDisk {
    return withSmallFiles(new SimDisk(this.process));
  }
  protected served(): void {}
  protected foundCorruption(): void {}

  get isUp(): boolean {
    return this.endMs === Number.POSITIVE_INFINITY;
  }

  /** Whether it is ready, and its client listeners are open. */
  get isServing(): boolean {
    return this.isUp && this.#clientPort.isOpen && this.#running!.isServingClients;
  }

  get isListening(): boolean {
    return this.#clientPort.isOpen;
  }

  get servesProbes(): boolean {
    return this.#clientPort.servesProbes;
  }

  get isStopping(): boolean {
    return this.#running?.isStopping === true;
  }

  /** The current member of the same process. */
  get latest(): this {
    return this.successor?.latest ?? this;
  }

  /** Responds to a survey. Returns null while nothing listens on the peer port. */
  respond(request: SurveyRequest): PeerState | null {
    return this.#peerPort?.listener.isOpen ? this.#peerPort.respond(request) : null;
  }

  /** Registers a call that ends when the client listeners close their connections. */
  onDisconnect(abort: () => void): void {
    this.#clientPort.abortCalls.push(abort);
  }

  kill(): void {
    this.exit("killed");
  }

  /** Sends SIGTERM. `idleMs` is the time since the last client has disconnected. */
  protected terminate(idleMs = 0): void {
    this.#clientPort.idleMs = idleMs;
    this.process.soon(() => {
      const { latest } = this;
      if (latest.#running === null) return latest.kill();
      latest.#running.stop().then(
        () => latest.exit("stopped"),
        (error) => latest.#fail(error),
      );
    });
  }

  get running(): RunningMember | null {
    return this.#running;
  }

  protected exit(ending: string, reason = ""): void {
    if (!this.isUp) return;
    this.note(`ends: ${ending} ${reason}`);
    this.stage.count(`ended: ${ending}`);
    this.endMs = this.stage.nowMs;
    this.#transport?.stop();
    this.process.end();
    // Promises that are still settling may set timers, which must never fire.
    this.process.pause();
    this.disk.kill();
    this.closed(ending, reason);
  }

  protected crash(error: unknown): void {
    if (!this.isUp) return;
    const text = error instanceof Error ? error.stack : JSON.stringify(error);
    this.stage.report("crash", `${this.name} crashed: ${text}`);
    this.exit("crashed");
  }

  protected note(text: string): void {
    if (this.isUp) this.stage.world.note(`${this.name} ${text}`);
  }

  #fail(error: Error): void {
    if (this.isUp) this.failed(error);
  }

  #supervise(): void {
    const { flags, bucket } = this.surroundings();
    const drawn = this.stage.settings?.next(this.name).flags;
    if (drawn !== undefined) this.note(`has the flags ${JSON.stringify(drawn)}`);
    const config = {
      ...DEFAULT_CONFIG,
      ...drawn,
      archive: bucket?.files.store.url ?? "",
      ...flags,
    };
    const host: MemberHost = {
      ...this.surroundings().host,
      log: this.#createLogger(),
      opened: (running) => this.latest.#onOpened(running),
      fail: (error) => this.latest.#fail(error),
      stopped: () => this.latest.exit("stopped"),
    };
    const platform: Platform = {
      clock: this.process,
      disk: this.disk,
      createStandInListeners: async () => [],
      prepare: async (request) => {
        this.latest.#checkAlive();
        if (request.previous !== null) this.latest.#onRestart(request.previous);
        return this.latest.#createEnvironment(request, host);
      },
    };
    new Supervisor(host, platform, () => this.latest.#onServing()).run(config).catch(host.fail);
  }

  /** Keeps the promises of a process that has ended from starting a member. */
  #checkAlive(): void {
    if (!this.isUp) throw new Error("the process has ended");
  }

  #onOpened(running: RunningMember): void {
    this.#checkAlive();
    this.#running = running;
    this.process.contain = (error) => isNoSpace(error) && running.contain(error);
    this.member = running.member;
    forbidDivergence(this.member);
    this.stage.age?.watch(this.member);
    this.stage.deadlines.watch(this.name, this.member.state);
    this.opened(this.member);
  }

  #onServing(): void {
    if (!this.isServing) return;
    this.note(`serves as ${this.member!.memberId.toString(16)}`);
    this.served();
  }

  #onRestart(ending: Ending["kind"]): void {
    this.note(`restarts: ${ending}`);
    this.stage.count(`restarted: ${ending}`);
    if (ending !== "take-over") this.#checkLock();
    const [before, now] = [this.#progressAtRefusal, this.#progress()];
    if (before !== undefined && before !== now)
      this.stage.report(
        "ran-on",
        `${this.name} was refused space at ${before}, but reached ${now}`,
      );
    this.endMs = this.stage.nowMs;
    this.closed("restarted", ending);
    this.successor = this.createSuccessor();
  }

  #progress(): string | undefined {
    if (this.member === null) return undefined;
    const applied = this.member.state.stateMachine.appliedIndex();
    return `${applied} applied entries and ${this.#transport.sentCount} sent messages`;
  }

  /** No other process may get the database between two members. */
  #checkLock(): void {
    if (!this.disk.exists(PATHS.databasePath)) return;
    const file = this.disk.open(PATHS.databasePath);
    if (file.tryLock()) this.stage.report("unlocked", `${this.name} has released its database`);
    file.close();
  }

  #createEnvironment({ config, onRemoved }: StartRequest, host: MemberHost): Environment {
    const { process } = this;
    const {
      network,
      bucket,
      finder,
      remoteCluster,
      hasQuorum,
      objectsPerMerge,
      followsEtcd,
      options,
    } = this.surroundings();
    const transport = new ClusterTransport(process, network, { sent() {} });
    this.#transport = transport;
    const flagOptions = optionsOfFlags(config, host.log);
    const identify = (memberId: bigint, clusterId: bigint): void => {
      Object.assign(transport, { memberId, clusterId, leaseSettings: flagOptions });
    };
    const listenToPeers = (respond: ListenerHooks["respondToSurvey"]): SimListener[] => {
      this.#peerPort = { listener: new SimListener(), respond };
      return [this.#peerPort.listener];
    };
    const surveys = {
      finder,
      createListeners: (entrance) => listenToPeers((request) => entrance.respond(request)),
    };
    const environment: Environment = {
      config,
      options: {
        ...flagOptions,
        initialPeerUrls: [`http://${config.name}.test:2380`],
        clientUrls: [`http://${config.name}.test:2379`],
        walSegmentBytes: WAL_SEGMENT_BYTES,
        remoteCluster: config["self-managed"] ? undefined : remoteCluster(),
        disk: this.disk,
        clock: process,
        random: process.random(),
        logger: host.log,
        transport,
        onDiskFailure: host.fail,
        onRemoved,
        ...options,
      },
      peers: {
        settings: { followsEtcd },
        identify,
        opened: ({ memberId, clusterId }, cutOver) => {
          identify(memberId, clusterId);
          this.cutOver = cutOver;
        },
      },
      surveys: config["self-managed"] ? surveys : null,
      objectsPerMerge,
      createListeners: (_member, { respondToSurvey }) => ({
        listeners: {
          peer: listenToPeers(respondToSurvey),
          metrics: [],
          client: [this.#clientPort],
        },
        tracing: null,
      }),
      openArchive: async () => ({
        files: bucket!.filesOf(process),
        keyId: null,
        expirationWarning: () => null,
      }),
      listMembers: async () => remoteCluster(),
      hasQuorum,
    };
    this.stage.age?.prepare(environment.options, bucket !== null);
    return environment;
  }

  #createLogger(): RootLogger {
    const note = (message: string, fields = {}): void =>
      this.latest.note(`logs: ${message} ${Object.entries(fields).join(" ")}`);
    const logger: RootLogger = {
      debug() {},
      info: (message, fields) => {
        // The wait would block the whole simulation, and only this process can hold the lock.
        if (message.startsWith("waiting for another process")) throw new Error(message);
        if (TRACED.test(message)) note(message, fields);
      },
      warn: note,
      error: (message, fields) => {
        note(message, fields);
        if (message.startsWith("the disk is full; the member will resume"))
          this.latest.#progressAtRefusal = this.latest.#progress();
        if (message === "found corruption in the database file") this.latest.foundCorruption();
      },
      named: () => logger,
      setLevel() {},
      recentErrors: () => [],
    };
    return logger;
  }
}
