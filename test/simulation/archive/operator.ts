/** Plays the operator and the platform: deploys, restarts, stops and restores production. */
import { ArchiveProblem } from "../../../src/archive/index.ts";
import type { Disk } from "../../../src/io/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { type Bucket, LINK_FAULTS } from "./bucket.ts";
import { Faults } from "./faults.ts";
import { Fleet } from "./fleet.ts";
import { checkForcedRecovery } from "./forced-recovery.ts";
import type { Deployment, Ending, Instance } from "./instance.ts";
import { Ledger, type Write } from "./ledger.ts";
import { checkLongStop } from "./long-stop.ts";
import type { Action, Profile } from "./profile.ts";
import {
  ASKING_MS_MAX,
  checkOwnerKept,
  checkProgress,
  checkStart,
  TAKEOVER_MS_MAX,
} from "./progress-checks.ts";
import { isAmbiguous, Rejections } from "./rejections.ts";
import { RestoreChecks, restore, restoredDisk } from "./restores.ts";
import { checkRewind, drawRewind } from "./rewind.ts";
import { between, DAY_MS, HOUR_MS, MINUTE_MS, type Stage, scaled } from "./stage.ts";

/** Time after which the platform kills an instance that it told to stop. */
const STOP_MS_MAX = 45_000;
/** Time in which production must work again once the faults have ended. */
const RECOVERY_MS_MAX = 90_000;
/** Time in which a replaced instance must give up on a successor that is gone. */
const RETURN_MS_MAX = 50_000;
/** A promotion waits out the old owner's lease. */
const PROMOTION_MS_MAX = 4000;
const REVISION_BUMP = 1e12;
/** A faster store would make a flood of writes too expensive to simulate. */
const FLOOD_LATENCY_MS_MIN = 20;
const FINAL_PROBES = 4;

export class Operator {
  readonly #stage: Stage;
  readonly #bucket: Bucket;
  readonly #profile: Profile;
  readonly #ledger: Ledger;
  readonly #fleet: Fleet;
  readonly #faults: Faults;
  readonly #rejections: Rejections;
  readonly #restores: RestoreChecks;
  readonly #random: SeededRandom;
  readonly #copies: Fleet[] = [];
  #restoreCount = 0;

  constructor(stage: Stage, bucket: Bucket, profile: Profile) {
    const { production: deployment, thinkMs, isInMemory } = profile;
    const ledger = new Ledger(stage, profile);
    this.#stage = stage;
    this.#bucket = bucket;
    this.#profile = profile;
    this.#ledger = ledger;
    this.#fleet = new Fleet("p", { stage, bucket, ledger, deployment, thinkMs, isInMemory });
    this.#faults = new Faults(stage, bucket, this.#fleet, profile);
    this.#rejections = new Rejections(stage, bucket, ledger, this.#fleet);
    this.#restores = new RestoreChecks(stage, bucket, ledger, profile, this.#rejections);
    this.#random = stage.world.random("operator");
    this.#fleet.onStart = (instance) => {
      this.#faults.aimAt(instance);
      void instance.ended.then((ending) => {
        if (ending === "refused") this.#rejections.checkStart(instance);
      });
    };
  }

  get #isCluster(): boolean {
    return this.#profile.mode === "cluster";
  }

  async run(): Promise<void> {
    await this.#begin();
    await this.#wait(2000, this.#profile.actions.length === 0 ? 25_000 : 5000);
    for (const action of this.#profile.actions) {
      this.#stage.announce(action);
      await this.#perform(action);
      await this.#supervise();
      await this.#wait(200, 6000);
      if (this.#random.chance(0.3)) await this.#restores.probe();
    }
    await this.#finish();
    if (this.#isCluster || this.#random.chance(0.6)) return;
    await checkRewind(this.#stage, this.#profile, drawRewind(this.#random));
  }

  async #begin(): Promise<void> {
    const fleet = this.#fleet;
    if (!this.#profile.isArchivedLater) {
      // The founders of an old cluster have yet to apply their own additions, unlike real old members.
      if (this.#random.chance(0.3) && this.#stage.age === null) void this.#faults.start();
      for (const name of fleet.deployment.memberNames) fleet.start(null, name);
      await this.#supervise();
      this.#faults.stop();
      await this.#awaitArchive();
      void this.#faults.start();
      return;
    }
    this.#stage.announce("add the archive later");
    const plain = fleet.start(null, "m1", false);
    await this.#wait(1000, 3000);
    await plain.stop();
    // The first base takes longer than the first log objects.
    this.#bucket.traps.add((_, request) =>
      request.includes("/part/") ? { delayMs: 1500, outcome: "answered" } : null,
    );
    const first = fleet.restart(plain);
    await first.ready;
    if (fleet.deployment.isSynced && (await fleet.clients.write(first)) !== null) {
      await this.#restores.latest("lost-write", this.#isAcknowledged());
    }
    await this.#awaitArchive();
    void this.#faults.start();
  }

  /** Waits until a write can be restored. Before that, an empty member cannot know of the cluster. */
  async #awaitArchive(): Promise<void> {
    const untilMs = this.#stage.nowMs + RECOVERY_MS_MAX;
    while (this.#stage.nowMs < untilMs) {
      await this.#supervise();
      const [instance] = this.#fleet.serving;
      const write = instance && (await this.#fleet.clients.write(instance));
      await this.#stage.sleep(this.#fleet.deployment.intervalMs + 300);
      if (!write || !(await this.#restores.latest())?.keys.has(write.key)) continue;
      this.#restores.coveredFromMs = Math.min(this.#restores.coveredFromMs, this.#stage.nowMs);
      return;
    }
    this.#stage.report("no-progress", "no write was acknowledged and archived in time");
  }

  #perform(action: Action): Promise<void> {
    switch (action) {
      case "restart":
      case "lose disk":
        return this.#crash(action === "restart");
      case "stop":
        return this.#stopAndStart([this.#pick()]);
      case "stop all":
        return this.#stopAndStart(this.#fleet.running);
      case "deploy":
      case "clone":
      case "old disk":
        return this.#overlap(action);
      case "copy":
        return this.#runCopy();
      case "roll back":
        return this.#rollBack();
      case "promote":
        return this.#promoteCopy();
      case "idle":
        return this.#idle(
          scaled(this.#random, 10 * MINUTE_MS, 5 * DAY_MS) + this.#random.below(2) * DAY_MS,
        );
      case "empty":
        return this.#emptyArchive();
      case "lose all disks":
        return this.#loseAllDisks();
      case "change leader":
        return this.#changeLeader();
    }
  }

  async #crash(keepsDisk: boolean): Promise<void> {
    const instance = this.#pick();
    instance.kill();
    if (this.#random.chance(0.5)) instance.disk.crash(this.#random.uint32());
    await this.#downtime();
    await this.#start(keepsDisk ? instance : null);
  }

  async #stopAndStart(instances: readonly Instance[]): Promise<void> {
    await this.#maybeOutage();
    await this.#stop(instances);
    await this.#downtime();
    const keepsDisk = this.#isCluster || this.#random.chance(0.5);
    await Promise.all(instances.map((each) => this.#start(keepsDisk ? each : null)));
  }

  /** Stops instances at the same time. If they all report success, the archive must have their writes. */
  async #stop(instances: readonly Instance[]): Promise<boolean> {
    const endings = await Promise.all(instances.map((each) => this.#terminate(each)));
    const isClean = endings.every((ending) => ending === "stopped");
    if (isClean && instances.length >= this.#fleet.deployment.memberNames.length) {
      this.#stage.count("checked: clean stop");
      const isAcknowledged = this.#isAcknowledged();
      const isRequired = (write: Write): boolean =>
        isAcknowledged(write) &&
        (this.#ledger.isLinearizable || instances.includes(write.instance));
      await this.#restores.latest("stop-lost-write", isRequired);
    }
    return isClean;
  }

  async #terminate(instance: Instance): Promise<Ending> {
    this.#faults.aimAt(instance);
    await this.#stage.within(STOP_MS_MAX, instance.stop(this.#random.chance(0.3)));
    if (instance.isUp && this.#stage.isCalm(instance.closedMs, this.#stage.nowMs)) {
      this.#stage.report("stop-failed", `${instance.name} does not end`);
    }
    instance.kill();
    return instance.ending!;
  }

  /** Starts an instance on the machine of another one, or on a new machine, and waits for it. */
  async #start(before: Instance | null): Promise<void> {
    const fleet = this.#fleet;
    const instance = before === null ? fleet.start(null) : fleet.restart(before);
    const isEntitled = before === null || !this.#ledger.hasOverlapped;
    if (!this.#isCluster && isEntitled) await checkStart(this.#stage, instance, fleet.instances);
    else await this.#stage.within(TAKEOVER_MS_MAX, instance.ready);
  }

  /** Starts one or two instances beside the running one, and later ends all but one. */
  async #overlap(action: "deploy" | "clone" | "old disk"): Promise<void> {
    const fleet = this.#fleet;
    const random = this.#random;
    const old = this.#pick();
    const hasSoleOwner = old.isServing && fleet.running.length === 1;
    const started: Instance[] = [];
    if (this.#profile.latencyMs >= FLOOD_LATENCY_MS_MIN && random.chance(0.3)) {
      const untilMs = this.#stage.nowMs + TAKEOVER_MS_MAX + 1000;
      const isDone = (): boolean =>
        this.#stage.nowMs > untilMs || started.some((each) => each.isServing || !each.isUp);
      for (let i = 0; i < 2; i++) {
        void fleet.clients.flood(old, isDone);
        await this.#stage.sleep(this.#profile.latencyMs / 2);
      }
    }
    const archived = fleet.instances.filter(({ options }) => options.bucket !== null);
    const disk = { deploy: null, clone: old.disk, "old disk": random.pick(archived).disk }[action];
    started.push(fleet.start(disk));
    this.#faults.delayTakeover(started[0]!);
    if (action === "deploy") void checkStart(this.#stage, started[0]!, fleet.instances);
    if (random.chance(0.3)) {
      await this.#wait(0, random.pick([50, 500, 5000]));
      this.#stage.announce("third instance");
      started.push(fleet.start(random.chance(0.5) ? disk : null));
    }
    const isAsked = this.#profile.mode === "backup";
    if (isAsked && action === "deploy") await this.#maybeEvict(old);
    const limitMs = TAKEOVER_MS_MAX + (isAsked ? ASKING_MS_MAX : 0) + 1;
    await this.#stage.within(limitMs, Promise.all(started.map(({ ready }) => ready)));
    await this.#wait(0, 5000);
    if (isAsked && action === "deploy" && hasSoleOwner && started.length === 1) {
      checkOwnerKept(this.#stage, old, started[0]!);
    }
    if (action === "deploy" && hasSoleOwner && started.length === 1 && started[0]!.isReplaced) {
      this.#stage.report("takeover-lost", `${started[0]!.name} was replaced by its predecessor`);
    }
    const mayReturn = this.#profile.isInMemory && this.#profile.mode === "synced";
    if (mayReturn && old.isReplaced && random.chance(0.7)) await this.#endSuccessors(old);
    const kept = fleet.serving.at(-1);
    const others = fleet.running.filter((each) => each !== kept);
    if (random.chance(0.5)) await Promise.all(others.map((each) => this.#stop([each])));
    for (const instance of others) instance.kill();
  }

  /** Lets an owner run on, or stops or kills it while its replacement asks whether it runs. */
  async #maybeEvict(owner: Instance): Promise<void> {
    const fate = this.#random.pick(["keep", "stop", "kill"] as const);
    if (fate === "keep") return;
    await this.#wait(0, 20_000);
    this.#stage.announce("evict the owner", fate);
    if (fate === "stop") await this.#terminate(owner);
    else owner.kill();
  }

  /** Stops, kills or freezes the successors of a replaced instance in memory, whose clients keep trying. */
  async #endSuccessors(old: Instance): Promise<void> {
    const stage = this.#stage;
    const fate = this.#random.pick(["stop", "kill", "freeze"] as const);
    const successors = this.#fleet.serving;
    const fromMs = stage.nowMs;
    stage.announce("end the successors", fate);
    if (fate === "stop") await this.#stop(successors);
    for (const instance of successors) {
      if (fate !== "freeze") instance.kill();
      else if (!instance.process.isPaused) instance.pause();
    }
    await stage.within(RETURN_MS_MAX, old.ended);
    const isServed = this.#fleet.serving.some((each) => !successors.includes(each));
    if (!isServed && old.isServing && stage.isCalm(fromMs, stage.nowMs)) {
      stage.report("no-progress", `${old.name} does not take over again`);
    }
    await stage.within(TAKEOVER_MS_MAX, this.#fleet.instances.at(-1)!.ready);
    if (fate === "freeze") stage.trouble(stage.nowMs - fromMs, fromMs);
    for (const instance of successors) instance.resume();
    await this.#wait(0, 5000);
  }

  /** Restores a copy and runs it on production's archive, with a short retention. */
  async #runCopy(): Promise<void> {
    const random = this.#random;
    const state = await this.#restores.latest();
    if (state === null || this.#copies.length >= 2) return;
    const { production } = this.#profile;
    const deployment = {
      ...production,
      memberNames: ["m1"],
      clusterToken: random.pick([production.clusterToken, production.clusterToken, "other"]),
      isSynced: production.isSynced && random.chance(0.5),
      retentionMs: 2000,
    };
    const { copy } = this.#addCopy(deployment, state.keys);
    if (!this.#isCluster && random.chance(0.4)) {
      // Production is scaled to zero, so its timeline looks abandoned.
      await this.#stop(this.#fleet.running);
      await this.#wait(2000, 4000);
    }
    const instance = copy.start(restoredDisk(state, deployment, "m1", random.below(2) * 1e9));
    await this.#wait(2000, 6000);
    if (random.chance(0.6)) await this.#stage.within(STOP_MS_MAX, instance.stop());
    if (random.chance(0.5)) instance.kill();
    if (!instance.isUp && random.chance(0.3)) copy.restart(instance);
    await this.#restores.latest();
  }

  #addCopy(deployment: Deployment, keys: ReadonlySet<string>): { copy: Fleet; ledger: Ledger } {
    const stage = this.#stage;
    const { thinkMs } = this.#profile;
    const ledger = new Ledger(stage, { ...this.#profile, mode: "backup" });
    for (const key of keys) ledger.writes.set(key, { ...this.#ledger.writes.get(key)! });
    const parts = { stage, bucket: this.#bucket, ledger, deployment, thinkMs, isInMemory: false };
    const copy = new Fleet(`copy${this.#copies.length + 1}-`, parts);
    this.#copies.push(copy);
    this.#rejections.copies.add(copy);
    return { copy, ledger };
  }

  /** Rolls production back while it runs. Its instance must stop, and the next one has the old state. */
  async #rollBack(): Promise<void> {
    const atMs = between(this.#random, this.#restores.coveredFromMs, this.#stage.nowMs);
    const state = await this.#restores.at(Math.round(atMs));
    if (state === null) return;
    this.#ledger.restored(state.keys, this.#fleet.running);
    await this.#restores.rollBack(state);
    await this.#replaceRetired(null);
  }

  /** Makes a restored copy the new production while the old one runs. */
  async #promoteCopy(): Promise<void> {
    const { files } = this.#bucket;
    const { production } = this.#profile;
    const state = await this.#restores.latest();
    if (state === null) return;
    const { copy, ledger } = this.#addCopy(production, state.keys);
    const instance = copy.start(restoredDisk(state, production, "m1", this.#nextBump()));
    await this.#wait(1500, 4000);
    const timeline = instance.timeline();
    const ending = await this.#stage.within(STOP_MS_MAX, instance.stop());
    instance.kill();
    if (timeline === "" || ending !== "stopped") return;
    const promoted = await restore(files, { kind: "newest" }, timeline);
    if (promoted instanceof ArchiveProblem) {
      return this.#stage.report("restore-failed", `${instance.name} left: ${promoted.message}`);
    }
    this.#ledger.restored(promoted.keys, this.#fleet.running);
    this.#ledger.adopt(ledger, promoted.keys, this.#stage.nowMs + PROMOTION_MS_MAX);
    await this.#restores.promote(timeline, instance.startMs);
    this.#rejections.copies.delete(copy);
    await this.#replaceRetired(this.#random.chance(0.5) ? instance.disk : null);
  }

  /** Starts the first instance of a new current timeline, while the old ones may still serve. */
  async #replaceRetired(disk: Disk | null): Promise<void> {
    const retired = this.#fleet.running;
    this.#stage.trouble(0);
    this.#stage.count("changed the current timeline");
    await this.#wait(0, this.#random.pick([100, 4000]));
    await this.#stage.within(TAKEOVER_MS_MAX, this.#fleet.start(disk).ready);
    await this.#wait(0, 3000);
    for (const instance of retired) instance.kill();
  }

  #nextBump(): number {
    return ++this.#restoreCount * REVISION_BUMP;
  }

  /** Lets a long time pass, in which all processes are paused so that it costs nothing to simulate. */
  async #idle(durationMs: number): Promise<void> {
    const instances = [this.#fleet, ...this.#copies].flatMap(({ running }) => running);
    const period = this.#stage.trouble(instances.length > 0 ? durationMs : 0);
    this.#faults.stop();
    // A pause that is still active would end in the middle of this one.
    while (instances.some(({ isUp, process }) => isUp && process.isPaused))
      await this.#wait(500, 500);
    for (const instance of instances) instance.pause();
    await this.#stage.sleep(durationMs);
    if (instances.length > 0) period.toMs = this.#stage.nowMs;
    for (const instance of instances) instance.resume();
    void this.#faults.start();
  }

  async #downtime(): Promise<void> {
    const isScaledToZero = this.#fleet.running.length === 0 && this.#random.chance(0.3);
    if (isScaledToZero) await this.#idle(scaled(this.#random, 5000, 3 * DAY_MS));
    else await this.#wait(0, 2000);
  }

  /** The members must notice by themselves, either within hours or when they stop. */
  async #emptyArchive(): Promise<void> {
    const fleet = this.#fleet;
    await this.#settle();
    const before = await fleet.clients.scan(this.#pick());
    for (const instance of this.#copies.flatMap(({ running }) => running)) instance.kill();
    this.#bucket.empty();
    this.#rejections.forget();
    this.#restores.coveredFromMs = Number.POSITIVE_INFINITY;
    for (const write of this.#ledger.writes.values()) write.archivedMs = Number.POSITIVE_INFINITY;
    this.#stage.trouble(0);
    await this.#wait(0, 3000);
    const stopped = fleet.running;
    if (this.#random.chance(0.5)) await this.#stop(stopped);
    else await this.#idle(2 * HOUR_MS);
    this.#faults.heal();
    for (const instance of stopped) if (!instance.isUp) fleet.restart(instance);
    await this.#awaitArchive();
    await this.#restores.latest("lost-write", ({ key }) => before?.has(key) === true);
    void this.#faults.start();
  }

  /** Empty members must restore the cluster or refuse to start. If they refuse, the operator restores it. */
  async #loseAllDisks(): Promise<void> {
    const fleet = this.#fleet;
    await this.#maybeOutage();
    for (const instance of fleet.running) instance.kill();
    await this.#wait(100, 2000);
    this.#ledger.restored((await this.#restores.latest())?.keys ?? new Set(), []);
    const empty = fleet.deployment.memberNames.map((name) => fleet.start(null, name));
    await this.#stage.within(30_000, Promise.all(empty.map(({ ready }) => ready)));
    await this.#wait(500, 1500);
    for (const instance of empty) instance.kill();
    const state = await this.#restores.latest();
    if (state === null) return;
    const bump = this.#nextBump();
    for (const name of fleet.deployment.memberNames) {
      fleet.start(restoredDisk(state, fleet.deployment, name, bump), name);
    }
    await this.#promoteRestored();
    await this.#awaitArchive();
  }

  /** Makes the timeline of a restored cluster the current one, as soon as it has a base. */
  async #promoteRestored(): Promise<void> {
    const { files } = this.#bucket;
    const fromMs = this.#stage.nowMs;
    const untilMs = fromMs + RECOVERY_MS_MAX;
    this.#faults.stop();
    while (this.#stage.nowMs < untilMs) {
      await this.#supervise();
      await this.#wait(500, 1500);
      const timeline = this.#fleet.running
        .map((each) => each.timeline())
        .find((name) => name !== "");
      if (timeline === undefined) continue;
      if ((await restore(files, { kind: "newest" }, timeline)) instanceof ArchiveProblem) continue;
      await this.#restores.promote(timeline, fromMs);
      void this.#faults.start();
      return;
    }
    this.#stage.report("no-progress", "the restored cluster does not archive");
  }

  async #changeLeader(): Promise<void> {
    await this.#maybeOutage();
    const leader = this.#fleet.serving.find(({ member }) => member!.node.isLeader());
    if (leader === undefined) return;
    if (this.#random.chance(0.5)) leader.kill();
    else leader.process.input(0, () => leader.member!.handOver(() => {}));
    await this.#wait(1000, 5000);
  }

  async #maybeOutage(): Promise<void> {
    if (!this.#profile.faults.includes("outage") || this.#random.chance(0.4)) return;
    this.#bucket.disturb(this.#random.pick(LINK_FAULTS), scaled(this.#random, 1000, 30_000), null);
    await this.#wait(0, 3000);
  }

  /** Starts what is not running, as a supervisor does, until production serves. */
  async #supervise(): Promise<void> {
    const fleet = this.#fleet;
    for (let attempt = 0; attempt < 20; attempt++) {
      for (const instance of fleet.running) if (instance.isReplaced) instance.kill();
      if (this.#isCluster) {
        for (const instance of fleet.latest()) if (!instance.isUp) fleet.restart(instance);
      } else if (fleet.running.length === 0) {
        const last = fleet.instances.at(-1)!;
        if (isAmbiguous(last.reason)) await this.#confirmCurrent();
        const needsDisk = this.#restores.coveredFromMs > this.#stage.nowMs;
        const isUsable = last.ending !== "refused" && this.#random.chance(0.5);
        if (needsDisk || isUsable) fleet.restart(last);
        else fleet.start(null);
      }
      const starts = Promise.all(fleet.running.map(({ ready }) => ready));
      await this.#stage.within(TAKEOVER_MS_MAX, starts);
      if (fleet.serving.length >= fleet.deployment.memberNames.length) return;
      await this.#wait(1000, 3000);
    }
    this.#stage.report("no-progress", "production does not start");
  }

  /** Ends the copies, and tells the archive that its current timeline is still the right one. */
  async #confirmCurrent(): Promise<void> {
    for (const instance of this.#copies.flatMap(({ running }) => running)) instance.kill();
    await this.#wait(1000, 2000);
    this.#stage.announce("confirm the current timeline");
    await this.#restores.confirm();
  }

  /** Ends all faults, and waits until every late request has arrived and production works. */
  async #settle(): Promise<void> {
    this.#faults.heal();
    const leftMs = this.#bucket.lastArrivalMs - this.#stage.nowMs;
    if (leftMs > 5000) await this.#idle(leftMs - 2000);
    this.#faults.heal();
    await this.#stage.sleep(Math.max(0, this.#bucket.lastArrivalMs + 100 - this.#stage.nowMs));
    await this.#awaitArchive();
  }

  async #finish(): Promise<void> {
    const fleet = this.#fleet;
    this.#stage.announce("finish");
    await this.#settle();
    const instances = fleet.running;
    const keys = await fleet.clients.scan(this.#pick());
    if (!(await this.#stop(instances))) {
      this.#stage.report("stop-failed", "production does not stop cleanly after the faults");
    }
    for (const instance of this.#copies.flatMap(({ running }) => running)) instance.kill();
    const state = await this.#restores.latest("lost-write", ({ key }) => keys?.has(key) === true);
    if (state === null) return;
    for (let i = 0; i < FINAL_PROBES; i++) await this.#restores.probe();
    this.#restores.judge(state.keys, fleet.instances);
    checkProgress(this.#stage, this.#profile, this.#ledger, fleet.instances, state.keys);
    if (this.#isCluster) {
      const { writes } = this.#ledger;
      return checkForcedRecovery(this.#stage, this.#bucket, this.#profile, fleet.instances, writes);
    }
    // Timestamps of a clock that was years ahead are never old enough for the retention.
    if (this.#profile.faults.includes("clock")) return;
    await checkLongStop(this.#stage, fleet, this.#bucket.files, instances.at(-1)!);
  }

  /** Returns a test for the writes that are acknowledged by now. */
  #isAcknowledged(): (write: Write) => boolean {
    const { nowMs } = this.#stage;
    return ({ ackMs }) => ackMs <= nowMs;
  }

  /** Returns a running instance, or the latest one if a fault has just ended all of them. */
  #pick(): Instance {
    const { running, instances } = this.#fleet;
    return running.length > 0 ? this.#random.pick(running) : instances.at(-1)!;
  }

  #wait(minMs: number, maxMs: number): Promise<void> {
    return this.#stage.sleep(between(this.#random, minMs, maxMs));
  }
}
