/**
 * One start of a self-managed member. It follows the order of src/member/supervisor.ts, managed-start.ts
 * and running-member.ts. A restart within the process is a new instance here.
 */

import type { ArchiveFiles } from "../../../src/archive/index.ts";
import { memberPaths, RECOVERY_EXPIRY, RECOVERY_REQUEST } from "../../../src/base/member-paths.ts";
import { isCorruption } from "../../../src/database/index.ts";
import type { LogFields, Logger, MakeFields } from "../../../src/io/index.ts";
import { SimClock } from "../../../src/io/testing/sim-clock.ts";
import {
  type AttachedArchiver,
  attachArchiver,
} from "../../../src/member/archive/attach-archiver.ts";
import { PlannedStart } from "../../../src/member/data/follow-plan.ts";
import { Takeover } from "../../../src/member/data/take-over.ts";
import { prepareRecovery } from "../../../src/member/recovery/prepare-recovery.ts";
import { RecoveryFiles } from "../../../src/member/recovery/recovery-files.ts";
import { forbidDivergence } from "../forbid-divergence.ts";
// A member loads this module on demand, which would take real time in the middle of a simulation.
import "../../../src/member/recovery/survivor-archive.ts";
import { watchRequests } from "../../../src/member/recovery/watch-requests.ts";
import { Entrance } from "../../../src/member/self-managed/enter-cluster.ts";
import { ManagedMember } from "../../../src/member/self-managed/managed-member.ts";
import { MemberFiles } from "../../../src/member/self-managed/member-files.ts";
import { Sleeper } from "../../../src/member/self-managed/sleep.ts";
import type { PeerFinder, SurveyRequest } from "../../../src/member/self-managed/survey.ts";
import { ArchiveWaker } from "../../../src/member/self-managed/wake.ts";
import type { Message } from "../../../src/raft/index.ts";
import type { PeerState } from "../../../src/self-managed/index.ts";
import {
  Member,
  type MemberOptions,
  RemovedMember,
  StartProblem,
  waitForDatabase,
} from "../../../src/server/index.ts";
import { copyDirectory, withSmallFiles } from "../archive/disks.ts";
import { DATA_DIRECTORY, SETTINGS } from "../archive/instance.ts";
import { initialClusterOf } from "../sim-cluster.ts";
import { SimDisk } from "../sim-disk.ts";
import { FIXED_OPTIONS } from "../sim-member.ts";
import { SimProcess } from "../sim-process.ts";
import { SimTransport } from "../sim-transport.ts";
import { createRepair } from "./repair.ts";
import { type Machine, peerUrlOf, type Site } from "./site.ts";

/** Like the real transport, it sends nothing after it was stopped, and rejects the messages of other clusters. */
class ManagedTransport extends SimTransport {
  clusterId = 0n;
  readonly #sinceMs = new Map<bigint, number>();

  /** The start of a connection identifies it, so it must not vary with each reading of the simulated clock. */
  override activeSinceMs(member: bigint): number {
    const sinceMs = super.activeSinceMs(member);
    const known = this.#sinceMs.get(member) ?? Number.NaN;
    if (Math.abs(sinceMs - known) < 1) return known;
    this.#sinceMs.set(member, sinceMs);
    return sinceMs;
  }

  override arrive(from: SimTransport, messages: readonly Message[]): void {
    if ((from as ManagedTransport).clusterId === this.clusterId) super.arrive(from, messages);
  }

  override send(messages: readonly Message[]): void {
    if (this.isUp) super.send(messages);
  }
}

export class Instance {
  readonly site: Site;
  readonly machine: Machine;
  readonly process: SimProcess;
  readonly disk: SimDisk;
  member: Member | null = null;
  /** Whether it is ready, and its client listeners are open. */
  isServing = false;
  isStopping = false;
  wasPaused = false;
  endMs = Number.POSITIVE_INFINITY;
  /** Returns null while nothing listens on the peer port. */
  respond: (request: SurveyRequest) => PeerState | null = () => null;
  readonly #transport: ManagedTransport;
  readonly #ended = Promise.withResolvers<void>();
  #managed: ManagedMember | null = null;
  #attached: AttachedArchiver | null = null;
  #sleeper: Sleeper | null = null;
  #isLeaving = false;
  #areClientsClosed = false;
  #isReady = false;

  constructor(site: Site, machine: Machine) {
    this.site = site;
    this.machine = machine;
    this.process = new SimProcess(site.stage.world, machine.name);
    this.process.onEnd = (end) => this.#crash(end.kind === "broken" ? end.error : end);
    this.disk = withSmallFiles(new SimDisk(this.process));
    this.disk.makeDirectory(DATA_DIRECTORY);
    if (machine.disk !== null) copyDirectory(machine.disk, this.disk, DATA_DIRECTORY);
    machine.disk = this.disk;
    this.#transport = new ManagedTransport(this.process, site.network, { sent() {} });
    this.#note("starts");
    site.onStart(this);
    this.#run(() => this.#start(this.#memberOptions()));
  }

  get isUp(): boolean {
    return this.endMs === Number.POSITIVE_INFINITY;
  }

  kill(): void {
    this.#end("killed");
  }

  /** Requests a recovery of the quorum as `cairn util recover-quorum` does. */
  recoverQuorum(): void {
    for (const name of [`${RECOVERY_EXPIRY}${Number.MAX_SAFE_INTEGER}`, RECOVERY_REQUEST]) {
      this.disk.open(`${DATA_DIRECTORY}/member/${name}`, { create: true }).close();
    }
  }

  #watchRequests(): void {
    this.#run(async () => {
      const recovery = await watchRequests({
        member: this.member!,
        archive: this.site.bucket?.filesOf(this.process) ?? null,
        archiveIntervalMs: 1000,
        isStopping: () => this.isStopping || !this.isUp,
        checkPeers: (isPreview) => this.#managed!.checkPeers(isPreview),
      });
      if (recovery === null) return;
      await this.#stop(false);
      Object.assign(this.machine, { isRecovering: true, recovery });
      this.#end("recovering");
    });
  }

  /** Called by a repair. */
  refuseClients(isRefusing: boolean): void {
    this.#areClientsClosed = isRefusing;
    this.isServing = this.#isReady && !isRefusing && !this.isStopping && this.isUp;
  }

  /** Sends SIGTERM, and resolves when the process has ended. */
  stop(): Promise<void> {
    if (this.member === null) this.kill();
    else if (!this.isStopping) this.#run(() => this.#stop(true).then(() => this.#end("stopped")));
    return this.#ended.promise;
  }

  async #start(given: MemberOptions): Promise<void> {
    const { site } = this;
    const archive = site.bucket?.filesOf(this.process);
    const finder = site.finderOf(this);
    const { recovery } = this.machine;
    this.machine.recovery = undefined;
    if (recovery && !(await prepareRecovery(recovery, given, async () => archive!))) {
      return this.#end("recovering");
    }
    const opening = await new PlannedStart(given, {
      waitForFiles: () =>
        waitForDatabase({ ...given, clock: new SimClock() }, memberPaths(DATA_DIRECTORY, "")),
      openEntrance: async () => {
        const entrance = new Entrance({
          options: given,
          finder,
          waker: archive ? new ArchiveWaker(archive, given) : null,
          mayWakeAfterCrash: site.mayWakeAfterCrash,
        });
        this.respond = (request) => entrance.respond(request);
        return entrance;
      },
      closeEntrance: async () => {
        this.respond = () => null;
      },
      openArchive: () => archive && Promise.resolve(new Takeover(archive, given, false)),
    }).run();
    if (!this.isUp) return;
    if (opening.kind === "leave") return this.#leaveUnopened(opening.reason);
    const start = recovery?.target ? { ...opening.archived!, mustFork: false } : opening.archived;
    const options = { ...given, ...opening.entered, revisionBump: recovery?.revisionBump };
    const member = await this.#open(options);
    if (member === null) return;
    site.ledger.watch(this, member);
    if (options.isSelfManaged) this.#manage(member, finder, archive ?? null);
    if (archive && start) {
      const feed = member.openFeed();
      this.#attached = attachArchiver({
        archive,
        feed,
        source: feed,
        start,
        disk: this.disk,
        dataDirectory: DATA_DIRECTORY,
        isInMemory: false,
        clock: this.process,
        logger: options.logger,
        intervalMs: site.profile.archiveIntervalMs ?? 1000,
        retentionMs: 0,
        objectsPerMerge: 20,
        proofIntervalMs: 0,
        restoreCopy: () => Promise.reject(new Error("the simulation runs no restore tests")),
        exit: (error) => {
          // It would refuse every further start.
          this.machine.isDeployed = false;
          this.#end("fenced", error.message);
        },
      });
      if (options.isSelfManaged) this.#sleeper = new Sleeper(archive, member);
    }
    await new Promise<void>((ready, refuse) => member.start(ready, refuse));
    await this.#attached?.begin();
    await this.#managed?.admit();
    this.#isReady = true;
    if (!this.isUp || this.isStopping || this.#areClientsClosed) return;
    if (recovery) new RecoveryFiles(options).complete();
    this.isServing = true;
    this.#note(`serves as ${member.memberId.toString(16)}`);
  }

  #manage(member: Member, finder: PeerFinder, archive: ArchiveFiles | null): void {
    const managed = new ManagedMember({
      member,
      finder,
      archive,
      isStopping: () => this.isStopping || !this.isUp,
      onLeaving: () => {
        this.#isLeaving = true;
        this.isServing = false;
      },
      onLostQuorum: () => this.#note("serves only its status"),
    });
    this.#managed = managed;
    this.#run(() => this.#followOutcome(managed, member.options));
    this.#watchRequests();
    this.respond = (request) => managed.respond(request);
  }

  /** Returns null if the database was corrupt, in which case the process has repaired it and ended. */
  async #open(options: MemberOptions): Promise<Member | null> {
    const identify = (memberId: bigint, clusterId: bigint): void => {
      Object.assign(this.#transport, { memberId, clusterId, leaseSettings: SETTINGS });
    };
    const repair = createRepair(this.site, options, identify);
    const install = async ({ fetched, cause }): Promise<null> => {
      await repair.install(fetched, cause);
      this.#end("repaired");
      return null;
    };
    try {
      this.member = new Member({ ...options, onCorruption: repair.onCorruption });
      forbidDivergence(this.member);
    } catch (error) {
      if (!isCorruption(error)) throw error;
      this.site.onCorruption(this.machine);
      return install(await repair.fetchForUnopened(error));
    }
    identify(this.member.memberId, this.member.clusterId);
    this.#run(async () => {
      const cause = await repair.corruption;
      this.site.onCorruption(this.machine);
      if (!this.#isReady && !repair.hasSource(this)) throw cause;
      const ending = await repair.fetchForRunning(this, cause);
      if (ending === null) return;
      await this.#stop(false);
      await install(ending);
    });
    return this.member;
  }

  #leaveUnopened(reason: string): void {
    new MemberFiles(this.#memberOptions()).setAside(reason);
    this.#end("left");
  }

  async #followOutcome(managed: ManagedMember, options: MemberOptions): Promise<void> {
    const outcome = await managed.outcome;
    if (this.isStopping) return;
    await this.#stop(false);
    new MemberFiles(options).setAside(outcome.reason);
    this.#end("left");
  }

  async #stop(isRequested: boolean): Promise<void> {
    if (this.isStopping) return this.#ended.promise;
    const member = this.member!;
    this.isStopping = true;
    await new Promise<void>((done) => member.handOver(done));
    this.isServing = false;
    const attached = this.#attached;
    if (attached !== null && isRequested && !this.#isLeaving) {
      const untilMs = this.process.monotonicMs() + this.site.graceMs;
      const stop = (isLast?: boolean) => attached.stop(false, untilMs, isLast);
      const loss = await (this.#sleeper?.stop(stop, untilMs) ?? stop());
      if (loss !== null) this.site.stage.announce("stop reported a loss", loss);
    } else {
      this.#sleeper?.abandon();
      await attached?.archiver.stop(0);
    }
    await new Promise<void>((done) => member.stop(done));
  }

  #memberOptions(): MemberOptions {
    const { machine, site } = this;
    const { name, isRecovering } = machine;
    machine.isRecovering = false;
    const founders = site.machines.slice(0, site.profile.founderCount);
    return {
      ...FIXED_OPTIONS,
      ...SETTINGS,
      name,
      dataDirectory: DATA_DIRECTORY,
      walDirectory: `${DATA_DIRECTORY}/member/wal`,
      initialPeerUrls: [peerUrlOf(name)],
      initialCluster: initialClusterOf(founders.map((founder) => founder.name)),
      initialClusterState: "existing",
      clusterToken: "token",
      clientUrls: [`http://${name}.test:2379`],
      isSelfManaged: true,
      ignoredClusters: site.ignoredClusters,
      scrubIntervalMs: site.profile.scrubIntervalMs,
      forceNewCluster: isRecovering,
      disk: this.disk,
      clock: this.process,
      random: this.process.random(),
      logger: this.#logger(),
      transport: this.#transport,
      onDiskFailure: (error) => this.#exit(error),
      onRemoved: () => this.#managed!.onRemoved(),
      onLostLog: () => this.#managed!.leave("its log was rolled back"),
      ...site.profile.overrides,
    };
  }

  #logger(): Logger {
    const note = (message: string, fields: LogFields | MakeFields = {}): void =>
      this.#note(`logs: ${message} ${Object.entries(fields).join(" ")}`);
    const info: typeof note = (message, fields) => {
      if (/archiv|timeline|restor|manag|no data|elected/.test(message)) note(message, fields);
    };
    return { debug() {}, info, warn: note, error: note };
  }

  #note(text: string): void {
    if (this.isUp) this.site.stage.world.note(`${this.machine.name} ${text}`);
  }

  #run(task: () => Promise<void>): void {
    this.process.input(0, () => {
      task().catch((error: unknown) => {
        if (!this.isUp) return;
        if (error instanceof RemovedMember) this.#leaveUnopened(error.message);
        else if (error instanceof StartProblem && error.message.startsWith("--archive")) {
          this.#end("refused", error.message);
        } else this.#exit(error);
      });
    });
  }

  #exit(error: unknown): void {
    if (this.site.mayExit(this.machine, error)) this.#end("failed", `${error}`);
    else this.#crash(error);
  }

  #crash(error: unknown): void {
    if (!this.isUp) return;
    const text = error instanceof Error ? error.stack : JSON.stringify(error);
    this.site.stage.report("crash", `${this.machine.name} crashed: ${text}`);
    this.#end("crashed");
  }

  #end(ending: string, reason = ""): void {
    if (!this.isUp) return;
    const { stage } = this.site;
    this.#note(`ends: ${ending} ${reason}`);
    stage.count(`ended: ${ending}`);
    this.endMs = stage.nowMs;
    this.isServing = false;
    this.#transport.stop();
    this.process.end();
    // Promises that are still settling may set timers, which must never fire.
    this.process.pause();
    this.disk.kill();
    this.site.onEnd(this.machine);
    this.#ended.resolve();
  }
}
