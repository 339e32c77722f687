/**
 * Fills a cluster, makes some or all of its disks faulty while it works, and then waits for it to heal. Nobody
 * intervenes, except that a supervisor restarts a process that has exited.
 */
import { isCorruption } from "../../../src/database/index.ts";
import { DiskError } from "../../../src/io/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { DamagedFiles } from "../../../src/storage/start/start-problem.ts";
import { Bucket } from "../archive/bucket.ts";
import { DAY_MS, type Stage, scaled } from "../archive/stage.ts";
import { Faults } from "../managed/faults.ts";
import type { Instance } from "../managed/instance.ts";
import { Ledger } from "../managed/ledger.ts";
import { type Machine, type Profile, Site } from "../managed/site.ts";
import { BadDisk, type FaultKind, PATHS } from "./bad-disk.ts";
import { Clients } from "./clients.ts";
import { Copies } from "./copies.ts";
import { Model } from "./model.ts";
import { describeDatabase, findSource, intactIndexOf } from "./sources.ts";

const POLL_MS = 250;
/** Time without faults in which a cluster must heal. */
const HEAL_MS = 45_000;
/** Time in which the scrub must find corruption. */
const DETECT_MS = 10_000;
/** Time in which the members commit and archive their writes. */
const IDLE_MS = 2000;
const RESTART_MS = 1000;
const ATTEMPTS_MAX = 3;
const RETRY_MS = 2000;

export interface DiskProfile extends Profile {
  readonly kinds: readonly FaultKind[];
  readonly badDiskCount: number;
}

/** Replaces the random faults. It begins with an idle cluster, which must heal afterwards. */
export type Script = (
  site: Site,
  disks: readonly BadDisk[],
  clients: Clients,
) => void | Promise<void>;

/** Kills, pauses, partitions and outages of the archive. No disk is replaced. */
class ProcessFaults extends Faults {
  override swapDisk(): void {}
}

export class Operator {
  readonly #stage: Stage;
  readonly #profile: DiskProfile;
  readonly #script: Script | undefined;
  readonly #random: SeededRandom;
  readonly #site: Site;
  readonly #machines: readonly Machine[];
  readonly #disks: ReadonlyMap<Machine, BadDisk>;
  readonly #model = new Model();
  readonly #copies: Copies;
  readonly #clients: Clients;
  readonly #faults: ProcessFaults;
  /** The kind of fault that has made a machine's database corrupt, until the member notices. */
  readonly #undetected = new Map<Machine, FaultKind>();
  /** Machines whose latest process has found corruption. */
  readonly #aware = new Set<Machine>();

  constructor(stage: Stage, profile: DiskProfile, script?: Script) {
    this.#script = script;
    this.#stage = stage;
    this.#profile = profile;
    this.#random = stage.world.random("operator");
    this.#copies = new Copies(stage, this.#model);
    this.#clients = new Clients(stage, this.#model, this.#copies);
    const bucket = profile.hasArchive ? new Bucket(stage, scaled(this.#random, 1, 30)) : null;
    if (bucket !== null) this.#copies.watchArchive(bucket);
    const site = new Site(stage, profile, bucket, new Ledger(stage, profile.founderCount));
    this.#site = site;
    this.#faults = new ProcessFaults(site);
    this.#machines = site.machines.slice(0, profile.founderCount);
    this.#disks = new Map(this.#machines.map((each) => [each, new BadDisk(stage, each.name)]));
    for (const [machine, disk] of this.#disks) {
      disk.onDamage = (kind) => stage.world.after(0, () => this.#noteDamage(machine, kind));
    }
    site.onStart = (instance, isNewProcess) => {
      this.#aware.delete(instance.machine);
      if (!isNewProcess) return;
      this.#disks.get(instance.machine)!.attach(instance);
      this.#copies.watchMember(instance);
    };
    site.onOpen = ({ state: { store } }) => {
      const schedule = store.scheduleCompaction.bind(store);
      store.scheduleCompaction = (revision) => {
        this.#model.compactRevision = Math.max(this.#model.compactRevision, revision);
        return schedule(revision);
      };
    };
    site.onCorruption = (machine) => this.#noteDetection(machine);
    site.mayExit = (machine, error) => {
      machine.downUntilMs = stage.nowMs + RESTART_MS;
      return isCorruption(error) || error instanceof DiskError || error instanceof DamagedFiles;
    };
  }

  async run(): Promise<void> {
    const site = this.#site;
    for (const machine of this.#machines) site.deploy(machine, 0);
    if (!(await this.#until(() => site.serving().length === this.#machines.length, HEAL_MS))) {
      return this.#stage.report("no-progress", "the cluster does not start");
    }
    await this.#write(8 + this.#random.below(10));
    await this.#awaitArchive();
    if (this.#script !== undefined) {
      await this.#stage.sleep(IDLE_MS);
      await this.#script(site, [...this.#disks.values()], this.#clients);
      return this.#checkHealed();
    }
    await this.#breakDisks();
    const source = await findSource(this.#machines, site.bucket);
    const none = site.bucket === null ? "none" : "none, not even the archive";
    this.#stage.announce(`source: ${source ?? none}`);
    await (source === null ? this.#checkBroken() : this.#checkHealed());
  }

  async #awaitArchive(): Promise<void> {
    const objects = this.#site.bucket?.files.store.objects;
    const isCurrent = () => [...objects.keys()].some((name) => name.startsWith("current/"));
    if (objects === undefined || (await this.#until(isCurrent, HEAL_MS))) return;
    this.#stage.report("no-progress", "the archive gets no current timeline");
  }

  async #breakDisks(): Promise<void> {
    const random = this.#random;
    const { kinds, badDiskCount } = this.#profile;
    const disks = [...this.#disks.values()];
    while (disks.length > badDiskCount) disks.splice(random.below(disks.length), 1);
    for (const disk of disks) disk.begin(kinds, random.pick([1, 2, 4, 12]));
    const activities = this.#activities(disks);
    for (let left = 3 + random.below(5); left > 0; left--) {
      const name = random.pick([...activities.keys()]);
      this.#stage.announce(name);
      await activities.get(name)!();
      await this.#write(1 + random.below(2));
      await this.#stage.sleep(scaled(random, 10, 600));
      this.#readAll();
    }
    this.#stage.announce("the faults end");
    const ended = Promise.all(disks.map((disk) => disk.end()));
    this.#site.heal();
    await ended;
  }

  #activities(disks: readonly BadDisk[]): Map<string, () => unknown> {
    const [site, clients, random] = [this.#site, this.#clients, this.#random];
    const onAll = (act: (instance: Instance) => unknown) => () => site.serving().forEach(act);
    const all = new Map<string, () => unknown>([
      ["backup", onAll((instance) => clients.backUp(instance))],
      ["watch", onAll((instance) => clients.watch(instance))],
      ["compaction and defragmentation", () => this.#shrink()],
      ["process fault", () => this.#faults.strike()],
      [
        "restart",
        () => random.pick(this.#machines).instance?.[random.pick(["kill", "stop"] as const)](),
      ],
      [
        "decay",
        () => {
          for (const disk of disks)
            disk.decay(random.pick(this.#profile.kinds), random.pick([1, 3, 10]));
        },
      ],
    ]);
    if (this.#machines.length > 1) all.set("lagging follower", () => this.#isolateFollower());
    if (site.bucket !== null) all.set("new base", () => this.#ageBase());
    return all;
  }

  async #write(count: number): Promise<void> {
    const serving = this.#site.serving();
    if (serving.length === 0) return;
    const writes = Array.from({ length: count }, () =>
      this.#clients.put(this.#random.pick(serving)),
    );
    await this.#stage.within(POLL_MS, Promise.all(writes));
  }

  #readAll(): void {
    for (const instance of this.#site.serving()) {
      const mode = this.#random.pick(["linearizable", "serializable", "historical"] as const);
      void this.#clients.read(instance, mode);
    }
  }

  async #shrink(): Promise<void> {
    const [first] = this.#site.serving();
    if (first !== undefined) await this.#stage.within(POLL_MS, this.#clients.compact(first));
    for (const instance of this.#site.serving()) void this.#clients.defragment(instance);
  }

  /** Cuts a follower off until the leader has dropped the entries that it needs. */
  async #isolateFollower(): Promise<void> {
    const site = this.#site;
    const leader = site.leader();
    if (leader === undefined) return;
    const follower = this.#random.pick(this.#machines.filter((each) => each !== leader.machine));
    site.network.cut(leader.machine.name, follower.name);
    for (let left = 12; left > 0; left--) void this.#clients.put(leader);
    await this.#stage.sleep(scaled(this.#random, 400, 2000));
    await this.#stage.within(POLL_MS, this.#clients.put(leader));
    site.network.heal();
  }

  /** A base is due after a day, and the audit that notices this follows a few log objects. */
  async #ageBase(): Promise<void> {
    for (const { process } of this.#site.instances()) process.jumpWall(2 * DAY_MS);
    for (let left = 5; left > 0; left--) {
      await this.#write(1);
      await this.#stage.sleep(this.#profile.archiveIntervalMs!);
    }
  }

  #noteDamage(machine: Machine, kind: FaultKind): void {
    if (this.#aware.has(machine) || this.#undetected.has(machine)) return;
    if (intactIndexOf(machine) !== null) return;
    this.#undetected.set(machine, kind);
    this.#stage.count(`hit a live page: ${kind}`);
  }

  #noteDetection(machine: Machine): void {
    const kind = this.#undetected.get(machine);
    if (kind !== undefined) this.#stage.count(`detected: ${kind}`);
    this.#undetected.delete(machine);
    this.#aware.add(machine);
  }

  #isHealed(): boolean {
    const leader = this.#site.leader()?.member;
    const isReady = ({ instance }: Machine): boolean =>
      instance?.isServing === true &&
      instance.member!.parts.corruption.cause === null &&
      instance.member!.node.leader() === leader?.memberId &&
      instance.member!.node.appliedIndex() === leader.node.lastIndex();
    if (!this.#machines.every(isReady)) return false;
    return this.#machines.every((machine) => intactIndexOf(machine) !== null);
  }

  async #checkHealed(): Promise<void> {
    if (!(await this.#until(() => this.#isHealed(), HEAL_MS))) {
      return this.#stage.report("not-healed", this.#machines.map(describeDatabase).join("; "));
    }
    for (const machine of this.#machines) {
      this.#copies.check(
        "healed database",
        machine.name,
        machine.disk!.contents(PATHS.databasePath),
      );
    }
    for (const machine of this.#machines) {
      await this.#demand(machine, "read", (instance) =>
        this.#clients.read(instance, "linearizable"),
      );
      await this.#demand(machine, "write", (instance) => this.#clients.put(instance));
    }
  }

  /** Without a source, each member must still notice its corruption, and serve nothing wrong. */
  async #checkBroken(): Promise<void> {
    const isUnaware = (machine: Machine) =>
      !this.#aware.has(machine) && intactIndexOf(machine) === null;
    if (!(await this.#until(() => !this.#machines.some(isUnaware), DETECT_MS))) {
      this.#stage.report(
        "undetected",
        `${this.#machines.find(isUnaware)!.name} does not notice its corruption`,
      );
    }
    this.#readAll();
    await this.#stage.sleep(POLL_MS);
  }

  /** A few attempts may fail while an earlier fault ends. */
  async #demand(
    machine: Machine,
    what: string,
    attempt: (instance: Instance) => Promise<boolean>,
  ): Promise<void> {
    for (let left = ATTEMPTS_MAX; left > 0; left--) {
      if (machine.instance !== null && (await attempt(machine.instance))) return;
      await this.#stage.sleep(RETRY_MS);
    }
    this.#stage.report("no-service", `${machine.name} serves no ${what}`);
  }

  async #until(isDone: () => boolean, limitMs: number): Promise<boolean> {
    const untilMs = this.#stage.nowMs + limitMs;
    while (!isDone()) {
      if (this.#stage.nowMs >= untilMs) return false;
      await this.#stage.sleep(POLL_MS);
    }
    return true;
  }
}
