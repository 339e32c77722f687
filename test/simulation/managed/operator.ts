/** Deploys a cluster, acts on it while clients write, and checks after each action that it settles. */

import { promoteTimeline } from "../../../src/archive/index.ts";
import { endOfTimeline } from "../../../src/archive/timeline/timeline-end.ts";
import { majorityOf } from "../../../src/base/majority.ts";
import {
  FORMER_MEMBER,
  RECOVERY_REJECTED,
  RECOVERY_WITHOUT_ARCHIVE,
} from "../../../src/base/member-paths.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { CLUSTER_SIZE } from "../../../src/state/cluster/index.ts";
import { Bucket } from "../archive/bucket.ts";
import { copyDirectory } from "../archive/disks.ts";
import { type Stage, scaled } from "../archive/stage.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";
import { SimDisk } from "../world/sim-disk.ts";
import { Faults } from "./faults.ts";
import type { Instance } from "./instance.ts";
import { Ledger } from "./ledger.ts";
import { type Profile, peerUrlOf, Site } from "./site.ts";

const POLL_MS = 250;
/** Interval for a state that lasts only for a few requests. */
const FAST_POLL_MS = 2;
/** Time without faults in which a cluster must settle, or show that it cannot. */
const SETTLE_MS = 45_000;
const FENCE_MS = 20_000;
const ATTEMPTS_MAX = 3;
const RETRY_MS = 2000;
const SLOW_CONNECTIONS = "founding and replacement with slow connections";
const OUTAGE_DURING_SLEEP = "archive outage during a sleep";

export class Operator {
  readonly #stage: Stage;
  readonly #random: SeededRandom;
  readonly #ledger: Ledger;
  readonly #onlyAction: string | undefined;
  #site: Site;
  #faults: Faults;
  #size: number;
  #thinkMs = 600;
  /** Whether the operator has accepted the loss of writes since the last check. */
  #mayLoseWrites = false;
  /** Writes up to this revision must survive even then, because the member that recovered the quorum had them. */
  #keptRevision = 0;
  /** A recovered cluster may write a timeline that an operator has to promote. */
  #wasRecovered = false;
  /** Whether the operator has deliberately split the history, so that the final checks do not apply. */
  #isOver = false;

  constructor(stage: Stage, profile: Profile, onlyAction?: string) {
    this.#onlyAction = onlyAction;
    this.#stage = stage;
    this.#random = stage.world.random("operator");
    this.#size = profile.founderCount;
    this.#ledger = new Ledger(stage, this.#size);
    const bucket = profile.hasArchive ? new Bucket(stage, scaled(this.#random, 1, 100)) : null;
    this.#site = new Site(stage, profile, bucket, this.#ledger);
    this.#faults = new Faults(this.#site);
  }

  async run(): Promise<void> {
    void this.#load();
    if (this.#onlyAction === SLOW_CONNECTIONS) {
      for (const machine of this.#site.machines) this.#site.connectDelays.set(machine, 10_000);
    }
    if (this.#onlyAction === OUTAGE_DURING_SLEEP) {
      for (const machine of this.#site.machines)
        machine.flags = { "shutdown-grace-period": 30_000 };
    }
    // An old cluster was founded long ago, and becomes self-managed without faults.
    if (this.#onlyAction === undefined && this.#stage.age === null) await this.#found();
    else this.#deploy();
    await this.#settle();
    if (this.#onlyAction !== undefined) {
      await new Map([...this.#actions(), ...this.#recoveries()]).get(this.#onlyAction)!();
      return this.#isOver ? undefined : this.#settle();
    }
    for (let left = 1 + this.#random.below(3); left > 0; left--) {
      const [name, action] = this.#random.pick(this.#actions());
      this.#stage.announce(name);
      await action();
      await this.#settle();
    }
  }

  #actions(): [string, () => Promise<void>][] {
    const actions: [string, () => Promise<void>][] = [
      ["faults", () => this.#strike(6)],
      ["resize", () => this.#resize()],
    ];
    if (this.#size >= 3 && this.#site.profile.founderCount > 1) {
      actions.push(["rolling update without volumes", () => this.#rollingUpdate()]);
      actions.push(["rolled-back disk", () => this.#rollBack()]);
    }
    if (this.#size > this.#site.profile.founderCount) {
      actions.push([
        "loss of the disks of all founders",
        async () => this.#loseDisks(this.#site.profile.founderCount),
      ]);
    }
    if (this.#size === 5 && this.#site.profile.dns === "exact") {
      actions.push(["loss of three disks", async () => this.#loseDisks(3)]);
    }
    if (this.#size === 1 && this.#site.bucket === null) {
      actions.push(["old disk of a single member", () => this.#returnSingleDisk()]);
    }
    if (this.#site.bucket !== null && this.#wasRecovered) {
      return [["sleep after a recovery", () => this.#sleepAfterRecovery()]];
    }
    if (this.#site.bucket !== null) {
      actions.push(["clean sleep", () => this.#sleep(true)]);
      actions.push(["sleep with faults", () => this.#sleep(false)]);
      actions.push(["restart and crash", () => this.#restartAndCrash()]);
      actions.push(["lone stop and crash", () => this.#stopAloneAndCrash()]);
      actions.push(["crash of the leader at a stop", () => this.#crashLeaderAndStop()]);
      actions.push(["second site", () => this.#wakeElsewhere()]);
      actions.push(["eviction during a wake", () => this.#evictDuringWake()]);
      actions.push(["outage and crash during a wake", () => this.#crashDuringWake()]);
      actions.push(["restart during a wake elsewhere", () => this.#restartDuringWake()]);
      if (this.#size >= 3) actions.push(["sleep during a join", () => this.#sleepDuringJoin()]);
    }
    return actions;
  }

  /** Actions that need a newly founded cluster of three, most of them with an archive. */
  #recoveries(): [string, () => Promise<void>][] {
    return [
      ["return of removed members after a promotion", () => this.#returnAfterPromotion(false)],
      ["promotion of the timeline of removed members", () => this.#returnAfterPromotion(true)],
      ["recovery from a disk that is behind the archive", () => this.#recoverFromStaleDisk()],
      [SLOW_CONNECTIONS, () => this.#rollingUpdate()],
      ["replacement beside a member that ignores surveys", () => this.#replaceBesideSilentMember()],
      ["application from a replaced process", () => this.#applyFromElsewhere()],
      ["second founding during a partition", () => this.#foundRival()],
      [OUTAGE_DURING_SLEEP, () => this.#sleepDuringOutage()],
      ["recovery beside a learner", () => this.#recoverBesideLearner()],
      ["recovery on two members at once", () => this.#recoverTwice(false)],
      ["recovery while another member restarts for its own", () => this.#recoverTwice(true)],
    ];
  }

  /** A process claims the name and URL of a member that is restarting, but the URL does not lead to it. */
  async #applyFromElsewhere(): Promise<void> {
    const leader = this.#site.leader()!;
    const { machine } = this.#site.serving().find((each) => each !== leader)!;
    const caller = { id: 1n, name: machine.name, peerUrls: [peerUrlOf(machine.name)] };
    machine.downUntilMs = this.#stage.nowMs + 5000;
    machine.instance!.kill();
    for (let left = 20; left > 0; left--) {
      leader.process.input(0, () => leader.respond({ caller, isApplying: true }));
      await this.#stage.sleep(500);
    }
  }

  /** A member that is the only founder in its settings loses its disk while it is cut off. */
  async #foundRival(): Promise<void> {
    const site = this.#site;
    const [first, ...others] = site.machines;
    this.#isOver = true;
    this.#mayLoseWrites = true;
    await this.#stage.sleep(1000);
    site.profile.founderCount = 1;
    site.profile.dns = "none";
    for (const { name } of others) site.network.cut(name, first!.name);
    for (const { name } of others) site.network.cut(first!.name, name);
    site.swapDisk(first!, null);
    if (!(await this.#until(() => first!.instance?.isServing === true)))
      throw new Error("no rival");
    site.heal();
    await this.#stage.sleep(10_000);
    for (const isRestarted of [false, true]) {
      if (isRestarted) {
        for (const { name } of others) site.network.cut(name, first!.name);
        first!.instance!.kill();
        await this.#stage.sleep(10_000);
      }
      for (const instance of site.serving()) {
        const isWritten = await this.#ledger.write(instance);
        if (isWritten === (instance.machine === first))
          this.#stage.report("not-fenced", "the wrong cluster serves");
      }
    }
  }

  /** The archive returns late in the grace period, and the members lose their disks afterwards. */
  async #sleepDuringOutage(): Promise<void> {
    const site = this.#site;
    await this.#awaitBase();
    site.bucket!.disturb("rejecting", 20_000, null);
    await this.#ledger.write(site.leader()!);
    await this.#stopAll();
    await this.#wake(true);
  }

  /** The leader loses its disk, so its replacement needs several rounds of surveys. */
  async #replaceBesideSilentMember(): Promise<void> {
    const site = this.#site;
    const { machine } = site.leader()!;
    const silent = site.machines.find((each) => each !== machine)!;
    site.connectDelays.set(silent, Number.POSITIVE_INFINITY);
    site.swapDisk(machine, null);
    if (!(await this.#until(() => machine.instance?.isServing === true, 12_000))) {
      this.#stage.report("no-progress", `${silent.name} delays the replacement of ${machine.name}`);
    }
  }

  /** The quorum is lost while a member joins. A learner never campaigns, so it does not forget its leader. */
  async #recoverBesideLearner(): Promise<void> {
    const site = this.#site;
    const joining = site.machines[3]!;
    const knowsLeader = () => (joining.instance?.member?.node.leader() ?? 0n) !== 0n;
    this.#size = 4;
    void this.#requestSize();
    this.#deploy();
    await this.#until(knowsLeader, SETTLE_MS, FAST_POLL_MS);
    const founders = site.machines.slice(0, 3);
    const survivor = founders.find(({ instance }) => instance !== site.leader())!;
    for (const machine of founders.filter((each) => each !== survivor)) {
      machine.isDeployed = false;
      site.swapDisk(machine, null);
    }
    await this.#stage.sleep(10_000);
    if (!knowsLeader() || !this.#recoverQuorum()) {
      throw new Error("the quorum was not lost while a learner knew the leader");
    }
    if (!(await this.#until(() => site.leader() !== undefined))) {
      this.#stage.report("no-progress", "the survivor does not recover the quorum");
    }
    this.#deploy();
  }

  /** Two survivors of five members, which can reach each other, both receive a request. */
  async #recoverTwice(isDuringRestart: boolean): Promise<void> {
    const site = this.#site;
    this.#size = 5;
    void this.#requestSize();
    this.#deploy();
    await this.#settle();
    this.#mayLoseWrites = true;
    this.#ledger.sizeMin = 0;
    this.#isOver = true;
    await this.#stage.sleep(5000);
    const [first, second, ...lost] = site.machines;
    for (const machine of lost) {
      machine.isDeployed = false;
      machine.instance?.kill();
    }
    await this.#stage.sleep(20_000);
    const survivors = [first!.instance!, second!.instance!];
    if (isDuringRestart) {
      // The first member stays down, as if its restart took a long time.
      site.onStart = ({ machine, process }) => machine === first && process.pause();
    }
    for (const survivor of survivors) {
      survivor.recoverQuorum();
      if (isDuringRestart) await this.#until(() => !survivors[0]!.isUp);
    }
    await this.#stage.sleep(20_000);
    const rejecting = survivors.filter(({ machine: { disk } }) =>
      ["member", FORMER_MEMBER].some((directory) =>
        disk!.exists(`${DATA_DIRECTORY}/${directory}/${RECOVERY_REJECTED}`),
      ),
    );
    if (rejecting.length === 0)
      this.#stage.report("two-recoveries", "neither request was rejected");
  }

  /** The removed members start on their old disks while the survivor is down. */
  async #returnAfterPromotion(isUndone: boolean): Promise<void> {
    const site = this.#site;
    const { files } = site.bucket!;
    const promote = (timeline: string) =>
      promoteTimeline(files, { id: "operator", host: "operator", isSynced: false }, timeline);
    await this.#awaitBase();
    // A follower stores its timeline only after 30 s, so both cases are covered.
    await this.#stage.sleep(isUndone ? SETTLE_MS : FENCE_MS);
    const survivor = site.leader()!.machine;
    const removed = site.machines.slice(0, this.#size).filter((machine) => machine !== survivor);
    for (const machine of removed) {
      machine.isDeployed = false;
      machine.instance!.kill();
    }
    await this.#stage.sleep(5000);
    // Only a recovery without the archive begins a timeline.
    site.bucket!.disturb("rejecting", 15_000, null);
    this.#recoverQuorum();
    await this.#stage.sleep(SETTLE_MS);
    const [previous, recovered] = await files.timelines();
    await promote(recovered!);
    survivor.isDeployed = false;
    await survivor.instance!.stop();
    for (const machine of removed) site.deploy(machine);
    if (await this.#until(() => site.leader() !== undefined)) {
      return this.#stage.report("not-fenced", "the removed members have elected a leader");
    }
    if (isUndone) {
      await promote(previous!);
      if (await this.#until(() => site.serving().length > 0)) this.#isOver = true;
      else this.#stage.report("no-progress", "the members wait although their timeline is current");
    } else site.deploy(survivor);
  }

  /** The cluster sleeps, and only the disk of the member that stopped first is left. */
  async #recoverFromStaleDisk(): Promise<void> {
    const site = this.#site;
    const [stale, ...others] = site.machines;
    await this.#awaitBase();
    stale!.isDeployed = false;
    await stale!.instance!.stop();
    await this.#stage.sleep(5000);
    await this.#ledger.write(site.leader()!);
    await this.#stopAll();
    for (const machine of others) site.swapDisk(machine, null);
    this.#deploy();
    await this.#stage.sleep(5000);
    // The recovery removes members, but must keep every archived write.
    this.#ledger.sizeMin = 0;
    stale!.instance!.recoverQuorum();
    if (!(await this.#until(() => site.serving().length > 0))) {
      this.#stage.report("no-progress", "a member behind the archive does not recover the quorum");
    }
  }

  async #load(): Promise<void> {
    for (;;) {
      await this.#stage.sleep(-this.#thinkMs * Math.log(1 - this.#random.next()));
      const serving = this.#site.serving();
      if (serving.length > 0 && !this.#mayLoseWrites)
        void this.#ledger.write(this.#random.pick(serving));
    }
  }

  #deploy(): void {
    const { machines, profile } = this.#site;
    for (const machine of machines.slice(0, Math.max(this.#size, profile.founderCount))) {
      this.#site.deploy(machine);
    }
  }

  async #strike(countMax: number, gapMsMax = 3000): Promise<void> {
    for (let left = this.#random.below(countMax + 1); left > 0; left--) {
      this.#faults.strike();
      await this.#stage.sleep(scaled(this.#random, 5, gapMsMax));
    }
  }

  /**
   * Sometimes one founder has a delayed view of another one, which loses its disk after the first write.
   * The members with data cannot reach that founder, so only the second round of the founding protects it.
   */
  async #found(): Promise<void> {
    const { machines, surveyDelays, profile } = this.#site;
    this.#deploy();
    if (profile.founderCount === 1 || this.#random.chance(0.7)) return this.#strike(6, 1000);
    const [late, wiped] = [machines[2]!, machines[1]!];
    surveyDelays.set(`${late.name}>${wiped.name}`, scaled(this.#random, 2500, 6000));
    this.#site.hidden = late;
    await this.#until(() => this.#site.serving().length > 0);
    const [first] = this.#site.serving();
    if (first !== undefined && (await this.#ledger.write(first)))
      this.#faults.swapDisk(wiped, null);
    await this.#strike(2);
    await this.#stage.sleep(6000);
  }

  async #resize(): Promise<void> {
    const size = this.#random.pick([1, 2, 3, 3, 4, 5, 5].filter((each) => each !== this.#size));
    this.#ledger.sizeMin = Math.min(this.#size, size);
    await this.#strike(2, 300);
    this.#size = size;
    void this.#requestSize();
    this.#deploy();
    await this.#strike(4, 1000);
  }

  async #requestSize(): Promise<void> {
    const request = { name: CLUSTER_SIZE, value: String(this.#size) };
    const [instance] = this.#site.serving();
    if (instance === undefined) return;
    await this.#ledger.call(instance, ({ settings }, call) => settings.settingSet(request, call));
  }

  /** Like a StatefulSet, which stops the next member once the previous one is ready. */
  async #rollingUpdate(): Promise<void> {
    const machines = this.#site.machines.slice(0, this.#size).reverse();
    const oldDisks = [];
    for (const machine of machines) {
      await machine.instance?.stop();
      oldDisks.push(this.#site.swapDisk(machine, null));
      if (await this.#until(() => machine.instance?.isServing === true)) continue;
      return this.#stage.report("no-progress", `${machine.name} does not become ready`);
    }
    // None of the members that this disk knows exists any more.
    if (this.#random.chance(0.5)) this.#site.swapDisk(machines[0]!, oldDisks[0]);
  }

  /** Raft survives this only if the leader notices it before the next election, so no fault interferes. */
  async #rollBack(): Promise<void> {
    const leader = this.#site.leader()!;
    const follower = this.#random.pick(this.#site.serving().filter((each) => each !== leader));
    const copy = new SimDisk(follower.process);
    copyDirectory(follower.disk, copy, DATA_DIRECTORY);
    await this.#ledger.write(follower);
    await this.#stage.sleep(500);
    this.#site.swapDisk(follower.machine, copy);
    await this.#stage.sleep(3000);
  }

  /** The cluster grows and replaces its first member, which then starts on a disk on which it is alone. */
  async #returnSingleDisk(): Promise<void> {
    const site = this.#site;
    const first = site.machines[0]!;
    const copy = new SimDisk(first.instance!.process);
    copyDirectory(first.instance!.disk, copy, DATA_DIRECTORY);
    this.#size = 3;
    this.#deploy();
    await this.#settle();
    site.swapDisk(first, null);
    await this.#settle();
    site.swapDisk(first, copy);
    await this.#stage.sleep(3000);
  }

  #loseDisks(count: number): void {
    this.#faults.hasLostDisk = true;
    for (const machine of this.#site.machines.slice(0, count)) this.#site.swapDisk(machine, null);
  }

  /** Stops all members under load, together or one after the other. */
  async #stopAll(): Promise<void> {
    const gapMs = this.#random.pick([0, 0, 5, 50, 3000]);
    const stops: Promise<void>[] = [];
    this.#thinkMs = gapMs > 50 ? 100 : 10;
    await this.#stage.sleep(100);
    for (const machine of this.#site.machines) machine.isDeployed = false;
    for (const left = this.#site.instances(); left.length > 0;) {
      stops.push(left.splice(this.#random.below(left.length), 1)[0]!.stop());
      await this.#stage.sleep(this.#random.next() * gapMs);
    }
    this.#thinkMs = 600;
    await this.#stage.within(30_000, Promise.all(stops));
  }

  async #sleep(isCalm: boolean): Promise<void> {
    await this.#awaitBase();
    if (!isCalm) await this.#strike(3, 500);
    const stopped = this.#stopAll();
    if (!isCalm && this.#random.chance(0.5)) {
      await this.#stage.sleep(100 + scaled(this.#random, 1, 100));
      this.#site.leader()?.kill();
    }
    await stopped;
    await this.#wake(isCalm);
  }

  /** Stops all members cleanly, and starts them on empty disks. */
  async #beginWake(): Promise<void> {
    await this.#awaitBase();
    await this.#stopAll();
    for (const machine of this.#site.machines) this.#site.swapDisk(machine, null);
    this.#faults.destroyOldDisks();
    this.#deploy();
  }

  /** The member that restores gets SIGTERM and loses its disk, once or twice, while it is the only voter. */
  async #evictDuringWake(): Promise<void> {
    const site = this.#site;
    const [first, ...others] = site.machines;
    const { objects } = site.bucket!.files.store;
    const logCount = () => [...objects.keys()].filter((name) => name.includes("/log/")).length;
    await this.#beginWake();
    for (let left = 1 + this.#random.below(2); left > 0; left--) {
      const before = logCount();
      const phases = [
        () => logCount() > before,
        () => logCount() > before + 1,
        () => first!.instance?.member != null,
        () => first!.instance?.isServing === true,
        () => others.some(({ instance }) => instance?.member != null),
      ];
      await this.#until(this.#random.pick(phases), 15_000, FAST_POLL_MS);
      const { instance } = first!;
      await instance?.stop();
      const { memberId, node } = instance?.member ?? {};
      const voters = node?.raft.configuration.voters ?? [];
      // With a second voter, the loss of this disk would be the loss of the quorum.
      if (voters.length > 1 && voters.includes(memberId!)) return;
      site.swapDisk(first!, null);
    }
    this.#stage.count("interrupted");
    await this.#expectWake();
  }

  /** The member that has restored must not serve without the archive, because its successor cannot know of that. */
  async #crashDuringWake(): Promise<void> {
    const site = this.#site;
    await this.#beginWake();
    await this.#until(() => site.machines[0]!.instance?.member != null, SETTLE_MS, FAST_POLL_MS);
    if (site.machines[0]!.instance?.isServing === false) this.#stage.count("interrupted");
    site.bucket!.disturb("rejecting", SETTLE_MS, null);
    await this.#stage.sleep(15_000);
    await this.#wake(true);
  }

  /** The members resume with their disks while a second site downloads the archive. It must not fence them. */
  async #restartDuringWake(): Promise<void> {
    const { profile, bucket } = this.#site;
    await this.#awaitBase();
    await this.#stopAll();
    const other = new Site(this.#stage, profile, bucket, this.#ledger);
    for (const machine of other.machines.slice(0, profile.founderCount)) other.deploy(machine);
    const downloading = Promise.withResolvers<void>();
    bucket!.traps.add((_, request) => {
      if (!request.includes("/part/")) return null;
      downloading.resolve();
      return { delayMs: 2000, outcome: "answered" };
    });
    await downloading.promise;
    this.#stage.count("interrupted");
    this.#deploy();
    await this.#stage.sleep(20_000);
    // In a longer run, the other site may still be restoring.
    const hasDownload = ({ disk }: Instance) => disk.exists(`${DATA_DIRECTORY}/restore.partial`);
    if (this.#onlyAction !== undefined && other.instances().some(hasDownload)) {
      this.#stage.report("leftover", "an abandoned wake has left its download on the disk");
    }
    for (const machine of other.machines) machine.isDeployed = false;
    for (const instance of other.instances()) instance.kill();
  }

  /** The first founder is added as a learner but does not learn of it, and keeps its disk during the sleep. */
  async #sleepDuringJoin(): Promise<void> {
    const site = this.#site;
    const [first, ...others] = site.machines;
    const hasLearner = () => site.leader()?.member?.node.raft.configuration.learners.length === 1;
    await this.#awaitBase();
    site.swapDisk(first!, null);
    await this.#until(hasLearner, SETTLE_MS, FAST_POLL_MS);
    if (!hasLearner() || first!.instance?.member !== null) return;
    this.#stage.count("interrupted");
    first!.isDeployed = false;
    first!.instance.kill();
    await this.#stage.sleep(1000);
    const firstIndex = Math.min(
      ...site.serving().map(({ member }) => member!.node.storage.firstIndex()),
    );
    await this.#stopAll();
    const { files } = site.bucket!;
    const { last } = await endOfTimeline(files, (await files.timelines()).at(-1)!);
    // The lost disk may have had the only copy of some entries. The stop then reports a loss.
    if (Number.isFinite(firstIndex) && last.index + 1 < firstIndex) return this.#wake(false);
    for (const machine of others) site.swapDisk(machine, null);
    this.#faults.destroyOldDisks();
    this.#deploy();
    await this.#expectWake();
  }

  async #expectWake(): Promise<void> {
    if (await this.#until(() => this.#site.serving().length > 0)) return;
    this.#stage.report("no-wake", "the cluster waits although the archive has every write");
  }

  /** The operator has forgotten the promotion. The members must not continue the timeline before the recovery. */
  async #sleepAfterRecovery(): Promise<void> {
    const site = this.#site;
    const { files } = site.bucket!;
    await this.#stage.sleep(5000);
    await this.#stopAll();
    for (const machine of site.machines) site.swapDisk(machine, null);
    this.#deploy();
    this.#wasRecovered = false;
    if (await this.#until(() => site.serving().length > 0, 12_000)) return;
    const instance = { id: "operator", host: "operator", isSynced: false };
    await promoteTimeline(files, instance, (await files.timelines()).at(-1)!);
  }

  /** The records of the first stop must not vouch for the writes after it. */
  async #restartAndCrash(): Promise<void> {
    await this.#awaitBase();
    await this.#stopAll();
    this.#deploy();
    await this.#until(() => this.#site.serving().length > 0);
    await this.#ledger.write(this.#site.serving()[0]!);
    await this.#wake(false);
  }

  /** A member that is cut off records its stop, although the others continue. */
  async #stopAloneAndCrash(): Promise<void> {
    await this.#awaitBase();
    const { machines, network } = this.#site;
    const lone = machines[this.#size - 1]!;
    for (const { name } of machines) network.cut(lone.name, name);
    lone.isDeployed = false;
    await lone.instance?.stop();
    for (const instance of this.#site.serving()) await this.#ledger.write(instance);
    await this.#wake(false);
  }

  /** The followers have an acknowledged write, but stop before they can learn that it is committed. */
  async #crashLeaderAndStop(): Promise<void> {
    await this.#awaitBase();
    const { machines, network } = this.#site;
    const leader = this.#site.leader()!;
    await this.#ledger.write(leader);
    for (const one of machines) for (const other of machines) network.cut(one.name, other.name);
    leader.machine.isDeployed = false;
    leader.kill();
    await this.#stopAll();
    await this.#wake(false);
  }

  /** Starts all members on empty disks. Sets --wake-after-crash if they wait, unless they must not wait. */
  async #wake(mustBeClean: boolean): Promise<void> {
    const site = this.#site;
    for (const machine of site.machines) site.swapDisk(machine, null);
    this.#faults.destroyOldDisks();
    site.heal();
    this.#deploy();
    if (this.#random.chance(0.3)) {
      // The member that restores crashes, perhaps after its takeover, and keeps its disk.
      await this.#stage.sleep(scaled(this.#random, 100, 3000));
      site.machines[0]!.instance?.kill();
    }
    if (await this.#until(() => site.serving().length > 0, mustBeClean ? SETTLE_MS : 12_000)) {
      return this.#stage.count("woken without a flag");
    }
    if (mustBeClean) return this.#stage.report("no-wake", "the cluster waits after a clean stop");
    await this.#wakeAfterCrash(site);
  }

  async #wakeAfterCrash(site: Site): Promise<void> {
    this.#stage.announce("wake after a crash");
    this.#mayLoseWrites = true;
    site.mayWakeAfterCrash = true;
    for (const instance of site.instances()) if (instance.member === null) instance.kill();
    await this.#until(() => site.serving().length > 0);
    site.mayWakeAfterCrash = false;
    const revision = site.serving()[0]?.member?.state.store.revision() ?? Number.POSITIVE_INFINITY;
    if (revision < Math.max(...this.#ledger.writes.keys())) {
      this.#stage.report("revision-reused", `the cluster woke at revision ${revision}`);
    }
  }

  /** Members that cannot see the running cluster wake it from the archive. The old members must stop. */
  async #wakeElsewhere(): Promise<void> {
    await this.#awaitBase();
    const old = this.#site;
    this.#site = new Site(this.#stage, old.profile, old.bucket, this.#ledger);
    this.#faults = new Faults(this.#site);
    this.#deploy();
    await this.#stage.sleep(3000);
    if (this.#site.serving().length > 0) this.#stage.report("two-clusters", "woken while it runs");
    await this.#wakeAfterCrash(this.#site);
    if (this.#random.chance(0.4)) return this.#stopOldSiteAndCrash(old);
    const untilMs = this.#stage.nowMs + FENCE_MS;
    while (this.#stage.nowMs < untilMs) {
      for (const instance of old.serving()) await this.#ledger.write(instance);
      await this.#stage.sleep(2000);
    }
    for (const instance of old.serving()) {
      if (await this.#ledger.write(instance))
        this.#stage.report("not-fenced", "an old member still serves");
    }
    for (const machine of old.machines) machine.isDeployed = false;
    for (const instance of old.instances()) instance.kill();
  }

  /** The clean stop of the old members must not vouch for the writes of their successors. */
  async #stopOldSiteAndCrash(old: Site): Promise<void> {
    await this.#settle();
    await this.#stage.sleep(2000);
    for (const machine of old.machines) machine.isDeployed = false;
    await Promise.all(old.instances().map((instance) => instance.stop()));
    await this.#ledger.write(this.#site.serving()[0]!);
    await this.#wake(false);
  }

  async #awaitBase(): Promise<void> {
    const { objects } = this.#site.bucket!.files.store;
    const has = (prefix: string) => [...objects.keys()].some((name) => name.startsWith(prefix));
    if (await this.#until(() => has("current/") && has("tokens/"))) return;
    this.#stage.report("no-progress", "the archive gets no current timeline");
  }

  async #settle(): Promise<void> {
    const site = this.#site;
    site.heal();
    let isSettled = await this.#until(() => this.#isSettled(), SETTLE_MS);
    if (!isSettled && this.#faults.hasLostDisk && this.#recoverQuorum()) {
      isSettled = await this.#until(() => this.#isSettled(), SETTLE_MS);
    }
    if (!isSettled)
      return this.#stage.report("no-progress", `the cluster does not reach size ${this.#size}`);
    this.#faults.hasLostDisk = false;
    for (const instance of site.serving()) await this.#check(instance);
    this.#mayLoseWrites = false;
    this.#keptRevision = 0;
    this.#ledger.sizeMin = this.#size;
    for (const instance of site.serving()) {
      await this.#demand(instance, "write", () => this.#ledger.write(instance));
    }
  }

  #check(instance: Instance): Promise<void> {
    const keptRevision = this.#mayLoseWrites ? this.#keptRevision : Number.POSITIVE_INFINITY;
    return this.#demand(instance, "read", () => this.#ledger.checkWrites(instance, keptRevision));
  }

  /** A member of a settled cluster must serve a request. A few attempts may fail while an earlier fault ends. */
  async #demand(instance: Instance, what: string, attempt: () => Promise<boolean>): Promise<void> {
    for (let left = ATTEMPTS_MAX; left > 0; left--) {
      if (!instance.isServing || (await attempt())) return;
      await this.#stage.sleep(RETRY_MS);
    }
    this.#stage.report("no-service", `${instance.machine.name} serves no ${what}`);
  }

  #isSettled(): boolean {
    const site = this.#site;
    const leader = site.leader()?.member;
    if (leader == null) return false;
    const { membership } = leader.state;
    if (membership.settings.clusterSize() !== this.#size) {
      void this.#requestSize();
      return false;
    }
    const wanted = site.machines.slice(0, this.#size).map(({ instance }) => instance);
    const isVoter = (instance: Instance | null): boolean =>
      instance?.isServing === true &&
      !instance.isStopping &&
      instance.member!.node.leader() === leader.memberId &&
      leader.node.raft.configuration.voters.includes(instance.member!.memberId);
    const hasLeft = site.machines
      .slice(this.#size)
      .every(({ instance }) => instance?.member == null);
    const isApplied = leader.node.appliedIndex() === leader.node.lastIndex();
    return membership.count() === this.#size && wanted.every(isVoter) && hasLeft && isApplied;
  }

  /** Returns false if a quorum of the voters still has its data, so that no recovery should be needed. */
  #recoverQuorum(): boolean {
    const survivors = this.#site.instances().filter(({ member }) => member !== null);
    const [best] = survivors.toSorted((one, other) => {
      const [ofOne, ofOther] = [one.member!.node.raft, other.member!.node.raft];
      return ofOther.lastTerm - ofOne.lastTerm || ofOther.lastIndex - ofOne.lastIndex;
    });
    if (best === undefined) return false;
    const { voters } = best.member!.node.raft.configuration;
    const alive = survivors.filter(({ member }) => voters.includes(member!.memberId));
    if (alive.length >= majorityOf(voters.length)) return false;
    this.#stage.announce("recovery of the quorum", best.machine.name);
    this.#mayLoseWrites = true;
    this.#keptRevision = best.member!.state.store.revision();
    this.#wasRecovered = true;
    this.#faults.destroyOldDisks();
    // The recovery removes members that have their data.
    this.#ledger.sizeMin = 0;
    best.disk
      .open(`${DATA_DIRECTORY}/member/${RECOVERY_WITHOUT_ARCHIVE}`, { create: true })
      .close();
    best.recoverQuorum();
    return true;
  }

  async #until(isDone: () => boolean, limitMs = SETTLE_MS, pollMs = POLL_MS): Promise<boolean> {
    const untilMs = this.#stage.nowMs + limitMs;
    while (!isDone()) {
      if (this.#stage.nowMs >= untilMs) return false;
      await this.#stage.sleep(pollMs);
    }
    return true;
  }
}
