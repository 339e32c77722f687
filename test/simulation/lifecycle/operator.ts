/**
 * Runs a few rounds on a self-managed cluster under load. A round has one disturbance, and may have a live restore
 * at the same time. The operator then follows the manual, and the cluster must serve the state that the model allows.
 */
import { ArchiveProblem } from "../../../src/archive/index.ts";
import { majorityOf } from "../../../src/base/majority.ts";
import { RECOVERY_REJECTED } from "../../../src/base/member-paths.ts";
import type { Disk } from "../../../src/io/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { compareLogs } from "../../../src/self-managed/index.ts";
import { Bucket, LINK_FAULTS } from "../archive/bucket.ts";
import { restore } from "../archive/restores.ts";
import { type Stage, scaled } from "../archive/stage.ts";
import { Faults } from "../managed/faults.ts";
import type { Instance } from "../managed/instance.ts";
import { type Machine, type Profile, Site } from "../managed/site.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";
import { corruptDatabase, hasIntactDatabase } from "./corruption.ts";
import { History } from "./history.ts";
import { restoreLive, type Source } from "./live-restore.ts";
import { type SourceKind, Sources } from "./sources.ts";

const POLL_MS = 250;
/** Time without faults in which a cluster must settle. */
const SETTLE_MS = 60_000;
/** Time after which the operator concludes that a cluster will not continue by itself. */
const DIAGNOSIS_MS = 6000;
const ATTEMPTS_MAX = 3;
const RETRY_MS = 2000;
const THINK_MS = 500;
const REJECTION_PATH = `${DATA_DIRECTORY}/member/${RECOVERY_REJECTED}`;

export interface Round {
  readonly disturbance: string;
  readonly hasRestore?: boolean;
  /** Drawn at random unless it is set. */
  readonly source?: SourceKind;
}

/** A member can be repaired only from a peer, so the peers of a corrupt member keep their disks. */
class LifecycleFaults extends Faults {
  corrupt: Machine | null = null;
  mayLoseQuorum = false;

  override swapDisk(machine: Machine, disk: Disk | null): void {
    if (this.corrupt === null && (this.mayLoseQuorum || !this.hasLostDisk))
      super.swapDisk(machine, disk);
  }
}

export class Operator {
  readonly #stage: Stage;
  readonly #random: SeededRandom;
  readonly #history: History;
  readonly #site: Site;
  readonly #faults: LifecycleFaults;
  readonly #sources: Sources;
  readonly #machines: readonly Machine[];
  readonly #script: readonly Round[] | undefined;
  /** Whether all disks were lost without a clean stop, which justifies a wait for --wake-after-crash. */
  #hasCrashed = false;
  /** The machine that got the last request for a recovery. */
  #survivor: Machine | null = null;
  /** Whether a write of a dead member has reached the archive since then, which no survivor can tell from a live one. */
  #hasLateWrite = false;

  /** `script` replaces the random rounds. */
  constructor(
    stage: Stage,
    profile: Profile & { mayLoseQuorum: boolean },
    script?: readonly Round[],
  ) {
    this.#stage = stage;
    this.#script = script;
    this.#random = stage.world.random("operator");
    this.#history = new History(stage, profile.founderCount);
    const bucket = profile.hasArchive ? new Bucket(stage, scaled(this.#random, 1, 100)) : null;
    if (bucket !== null) {
      bucket.onCreate = (name, bytes, sender) => {
        this.#history.noteObject(name, bytes);
        if (name.includes("/log/") && sender !== undefined && sender.life > 0)
          this.#hasLateWrite = true;
      };
    }
    this.#site = new Site(stage, profile, bucket, this.#history);
    this.#sources = new Sources(this.#site, this.#history);
    this.#faults = new LifecycleFaults(this.#site);
    this.#faults.mayLoseQuorum = profile.mayLoseQuorum;
    this.#machines = this.#site.machines.slice(0, profile.founderCount);
  }

  async run(): Promise<void> {
    void this.#load();
    await this.#settle();
    await this.#awaitArchive();
    const disturbances = this.#disturbances();
    const rounds = Array.from({ length: 2 }, () => ({
      disturbance: this.#random.pick([...disturbances.keys()]),
      hasRestore: this.#random.chance(0.5),
    }));
    for (const { disturbance, hasRestore, source: kind } of this.#script ?? rounds) {
      // The operator heeds the warning, because a crash could otherwise undo a restore that clients have seen.
      if (this.#history.isRestoreUnarchived) await this.#sources.awaitArchiving();
      this.#history.isRestoreUnarchived = false;
      if (this.#site.bucket !== null && this.#random.chance(0.3)) await this.#sources.markPoint();
      const source = hasRestore ? await this.#sources.choose(kind) : null;
      if (hasRestore && this.#random.chance(0.15)) await this.#killRestoreCommand(source);
      const restoring = hasRestore ? this.#restore(source, disturbance === "nothing") : true;
      if (hasRestore) await this.#stage.sleep(scaled(this.#random, 10, 2000));
      this.#stage.announce(disturbance);
      await disturbances.get(disturbance)!();
      const isDone = await restoring;
      await this.#settleRestore();
      if (isDone) continue;
      await this.#restore(source, true);
      await this.#settleRestore();
    }
    await this.#checkArchive();
  }

  /** Returns whether the restore was reported as done. */
  async #restore(source: Source | null, mustSucceed: boolean): Promise<boolean> {
    const instance = this.#random.pick(this.#site.serving());
    const untilMs = this.#stage.nowMs + (mustSucceed ? SETTLE_MS : DIAGNOSIS_MS);
    const moment = source === null ? "snapshot" : JSON.stringify(source.moment);
    this.#stage.announce("live restore", `${instance.machine.name} ${moment}`);
    let error = await restoreLive(instance, this.#history, source, untilMs);
    // A restore that was proposed cannot be abandoned, so the operator waits for it, as the error says.
    while (mustSucceed && error?.includes("is in progress") && this.#stage.nowMs < untilMs) {
      await this.#stage.sleep(1000);
      error = await restoreLive(instance, this.#history, source, untilMs);
    }
    if (error !== null && mustSucceed) {
      this.#stage.report("restore-failed", `a restore fails although no fault is active: ${error}`);
    }
    return error === null;
  }

  async #killRestoreCommand(source: Source | null): Promise<void> {
    const instance = this.#random.pick(this.#site.serving());
    this.#stage.announce("killed restore command", instance.machine.name);
    const untilMs = this.#stage.nowMs + scaled(this.#random, 1, 2000);
    await restoreLive(instance, this.#history, source, untilMs, true);
  }

  async #settleRestore(): Promise<void> {
    await this.#settle();
    // A member that a delayed stop has ended was not checked, so the outcome of the restore is still unknown.
    if (this.#history.attempt !== null) await this.#settle();
  }

  #disturbances(): Map<string, () => Promise<void>> {
    const all = new Map([
      ["random faults", () => this.#strike(5)],
      ["nothing", async () => {}],
    ]);
    if (this.#machines.length > 1) {
      all.set("corruption", () => this.#corrupt());
      all.set("restart of a majority", async () => this.#restartMajority());
      all.set("lagging follower", () => this.#isolateFollower());
    }
    if (this.#faults.mayLoseQuorum && this.#machines.length > 1) {
      all.set("loss of the quorum", () => this.#loseQuorum(false));
      all.set("loss of the quorum beside a lagging follower", () => this.#loseQuorum(true));
      all.set("needless request for a recovery", () => this.#requestNeedlessly());
    }
    if (this.#site.bucket !== null) {
      all.set("sleep", () => this.#sleep());
      all.set("crash of all members", () => this.#crashAll());
      all.set("outage", () => this.#beginOutage());
    }
    return all;
  }

  async #load(): Promise<void> {
    for (;;) {
      await this.#stage.sleep(-THINK_MS * Math.log(1 - this.#random.next()));
      const serving = this.#site.serving();
      for (const instance of serving) this.#history.watches.open(instance);
      if (serving.length === 0 || this.#sources.isQuiet) continue;
      void this.#history.write(this.#random.pick(serving));
    }
  }

  async #strike(countMax: number): Promise<void> {
    for (let left = 1 + this.#random.below(countMax); left > 0; left--) {
      this.#faults.strike();
      await this.#stage.sleep(scaled(this.#random, 5, 2000));
    }
  }

  async #corrupt(): Promise<void> {
    const machine = this.#random.pick(this.#machines);
    this.#faults.corrupt = machine;
    if (this.#random.chance(0.5)) machine.instance?.kill();
    corruptDatabase(machine, this.#random);
    if (this.#random.chance(0.5)) await this.#strike(3);
  }

  #restartMajority(): void {
    const spared = this.#random.pick(this.#machines);
    for (const machine of this.#machines) if (machine !== spared) machine.instance?.kill();
  }

  /** Cuts a follower off, in some runs for so many writes that it needs a snapshot. */
  async #isolateFollower(): Promise<Machine> {
    const site = this.#site;
    const follower = this.#random.pick(
      this.#machines.filter(({ instance }) => instance !== site.leader()),
    );
    for (const { name } of this.#machines) {
      site.network.cut(follower.name, name);
      site.network.cut(name, follower.name);
    }
    await this.#stage.sleep(scaled(this.#random, 100, 3000));
    const leader = site.leader();
    const writes = Array.from(
      { length: this.#random.pick([1, 1, 80]) },
      () => leader && this.#history.write(leader),
    );
    await Promise.all(writes);
    await this.#stage.sleep(scaled(this.#random, 100, 2000));
    return follower;
  }

  async #beginOutage(): Promise<void> {
    this.#site.bucket!.disturb(this.#random.pick(LINK_FAULTS), SETTLE_MS, null);
    await this.#stage.sleep(scaled(this.#random, 100, 4000));
  }

  async #loseQuorum(isLagging: boolean): Promise<void> {
    if (this.#site.bucket !== null && this.#random.chance(0.3)) await this.#beginOutage();
    const survivor = isLagging ? await this.#isolateFollower() : this.#random.pick(this.#machines);
    this.#wipe(this.#machines.filter((machine) => machine !== survivor));
    if (this.#random.chance(0.3)) survivor.instance?.kill();
  }

  /** The majority is alive, which a member that is cut off can learn only from the archive. */
  async #requestNeedlessly(): Promise<void> {
    const site = this.#site;
    const isCutOff = site.bucket !== null && this.#random.chance(0.7);
    const machine = isCutOff ? await this.#isolateFollower() : this.#random.pick(this.#machines);
    if (isCutOff && this.#random.chance(0.5))
      site.bucket!.disturb("rejecting", 2 * SETTLE_MS, machine.instance!.process);
    const instance = machine.instance!;
    const { disk } = instance;
    if (isCutOff) await this.#until(() => instance.member!.node.leader() === 0n);
    instance.recoverQuorum();
    const isRejected = (): boolean => {
      const leader = site.leader();
      if (leader !== undefined) void this.#history.write(leader);
      return instance.isUp && disk.exists(REJECTION_PATH);
    };
    await this.#until(() => instance.isStopping || isRejected());
    if (isRejected()) disk.remove(REJECTION_PATH);
    else this.#stage.report("needless-recovery", `${machine.name} does not reject the request`);
  }

  async #sleep(): Promise<void> {
    const gapMs = this.#random.pick([0, 5, 50, 2000]);
    const stops: Promise<void>[] = [];
    for (const machine of this.#machines) machine.isDeployed = false;
    for (const left = this.#site.instances(); left.length > 0;) {
      stops.push(left.splice(this.#random.below(left.length), 1)[0]!.stop());
      await this.#stage.sleep(this.#random.next() * gapMs);
    }
    await this.#stage.within(SETTLE_MS, Promise.all(stops));
    if (this.#site.instances().length > 0)
      this.#stage.report("no-progress", "a member does not stop");
    if (this.#random.chance(0.8)) this.#wipe(this.#machines);
  }

  async #crashAll(): Promise<void> {
    if (this.#random.chance(0.4)) await this.#beginOutage();
    if (this.#random.chance(0.3)) {
      for (const instance of this.#site.instances()) {
        instance.kill();
        instance.disk.crash(this.#random.below(2 ** 31));
      }
      return;
    }
    this.#hasCrashed = true;
    this.#wipe(this.#machines);
  }

  #wipe(machines: readonly Machine[]): void {
    this.#faults.hasLostDisk = true;
    this.#faults.destroyOldDisks();
    for (const machine of machines) this.#site.swapDisk(machine, null);
  }

  /** Ends all faults, intervenes only where the model justifies that, and checks every member. */
  async #settle(): Promise<void> {
    const site = this.#site;
    const untilMs = this.#stage.nowMs + SETTLE_MS;
    site.heal();
    for (const machine of this.#machines) site.deploy(machine);
    while (!(await this.#until(() => this.#isSettled(), DIAGNOSIS_MS))) {
      if (this.#stage.nowMs > untilMs)
        return this.#stage.report("no-progress", "the cluster does not settle");
      if (this.#hasCrashed) await this.#wakeAfterCrash();
      else if (this.#faults.hasLostDisk || this.#mayRepeatRecovery()) await this.#recoverQuorum();
    }
    this.#survivor = null;
    this.#hasCrashed = false;
    this.#faults.hasLostDisk = false;
    // An old disk in the place of a voter is a second lost disk.
    if (!this.#faults.mayLoseQuorum) this.#faults.destroyOldDisks();
    this.#faults.corrupt = null;
    this.#history.sizeMin = this.#machines.length;
    for (const instance of site.serving()) {
      await this.#demand(instance, "read", () => this.#history.check(instance));
      await this.#demand(instance, "write", () => this.#history.write(instance));
    }
  }

  #isSettled(): boolean {
    const leader = this.#site.leader()?.member;
    if (leader == null || leader.state.membership.count() !== this.#machines.length) return false;
    const isVoter = ({ instance }: Machine): boolean =>
      instance?.isServing === true &&
      !instance.isStopping &&
      instance.member!.node.leader() === leader.memberId &&
      leader.node.raft.configuration.voters.includes(instance.member!.memberId);
    const { corrupt } = this.#faults;
    return this.#machines.every(isVoter) && (corrupt === null || hasIntactDatabase(corrupt));
  }

  async #wakeAfterCrash(): Promise<void> {
    const site = this.#site;
    this.#hasCrashed = false;
    if (site.instances().some(({ member }) => member !== null)) return;
    this.#stage.announce("wake after a crash");
    this.#history.acceptLoss(0);
    site.mayWakeAfterCrash = true;
    for (const instance of site.instances()) instance.kill();
    await this.#until(() => site.serving().length > 0);
    site.mayWakeAfterCrash = false;
  }

  /** One request must be enough, unless a late write has made the survivor reject it. */
  #mayRepeatRecovery(): boolean {
    const disk = this.#survivor?.instance?.disk;
    return this.#hasLateWrite && disk?.exists(REJECTION_PATH) === true;
  }

  /** Does nothing while a quorum of the voters has its data. */
  async #recoverQuorum(): Promise<void> {
    const survivors = this.#site.instances().filter(({ member }) => member !== null);
    const [best] = survivors.toSorted((one, other) =>
      compareLogs(other.member!.node.raft, one.member!.node.raft),
    );
    if (best === undefined) return;
    const { voters } = best.member!.node.raft.configuration;
    const alive = survivors.filter(({ member }) => voters.includes(member!.memberId));
    if (alive.length >= majorityOf(voters.length)) return;
    this.#stage.announce("recovery of the quorum", best.machine.name);
    this.#faults.hasLostDisk = false;
    this.#faults.destroyOldDisks();
    this.#history.acceptLoss(best.member!.state.store.revision());
    // The recovery removes members that have their data.
    this.#history.sizeMin = 0;
    this.#survivor = best.machine;
    this.#hasLateWrite = false;
    if (best.disk.exists(REJECTION_PATH)) best.disk.remove(REJECTION_PATH);
    best.recoverQuorum();
  }

  /** A cluster can be woken only once it has a current timeline and has recorded its token. */
  async #awaitArchive(): Promise<void> {
    const objects = this.#site.bucket?.files.store.objects;
    if (objects === undefined) return;
    const has = (prefix: string) => [...objects.keys()].some((name) => name.startsWith(prefix));
    if (await this.#until(() => has("current/") && has("tokens/"))) return;
    this.#stage.report("no-progress", "the archive gets no current timeline");
  }

  /** Without any promotion, a restore of the archive must soon have the state of the cluster. */
  async #checkArchive(): Promise<void> {
    const { bucket } = this.#site;
    if (bucket === null) return;
    const keys = [...this.#history.required.keys()];
    let error = "";
    for (let delayMs = 1500; delayMs < SETTLE_MS; delayMs *= 2) {
      await this.#stage.sleep(delayMs);
      const state = await restore(bucket.files, { kind: "newest" });
      if (state instanceof ArchiveProblem) {
        error = state.message;
        continue;
      }
      const wrong =
        keys.find((key) => !state.keys.has(key)) ??
        [...state.keys].find((key) => this.#history.isRemoved(key));
      if (wrong === undefined) return this.#stage.count("checked: archive");
      error = `the archive and the cluster disagree about ${wrong}`;
    }
    this.#stage.report("stale-archive", error);
  }

  /** A member of a settled cluster must serve a request. A few attempts may fail while an earlier fault ends. */
  async #demand(instance: Instance, what: string, attempt: () => Promise<boolean>): Promise<void> {
    for (let left = ATTEMPTS_MAX; left > 0; left--) {
      if (!instance.isServing || (await attempt())) return;
      await this.#stage.sleep(RETRY_MS);
    }
    this.#stage.report("no-service", `${instance.machine.name} serves no ${what}`);
  }

  async #until(isDone: () => boolean, limitMs = SETTLE_MS): Promise<boolean> {
    const untilMs = this.#stage.nowMs + limitMs;
    while (!isDone()) {
      if (this.#stage.nowMs >= untilMs) return false;
      await this.#stage.sleep(POLL_MS);
    }
    return true;
  }
}
