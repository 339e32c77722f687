/** Two machines with the real supervisor, their witness, and the checks of what they promise. */
import { utf8Text } from "../../../src/base/bytes.ts";
import { Bucket } from "../archive/bucket.ts";
import { type Stage, scaled } from "../archive/stage.ts";
import { History } from "../lifecycle/history.ts";
import { type Machine, Site } from "../managed/site.ts";

/** Matches the name of a mark, also at the end of a request. */
export const MARK = /witness\/\w+\/members\/\w+$/;
const POLL_MS = 100;
/** Time without faults in which the members must serve, and notice that their records are lost. */
const SETTLE_MS = 150_000;
const FAILOVER_MS = 15_000;

export class Pair {
  readonly stage: Stage;
  readonly history: History;
  readonly site: Site;
  readonly store: Bucket;
  readonly machines: readonly Machine[];
  /** Machines that use another store, or the same one under another URL. */
  readonly locations = new Map<Machine, { store: Bucket; url: string }>();
  /** Whether a claim has been stored since the latest release, so that one member may lack writes. */
  isClaimed = false;

  constructor(stage: Stage, hasArchive: boolean) {
    const random = stage.world.random("pair");
    this.stage = stage;
    this.history = new History(stage, 2);
    this.store = new Bucket(stage, scaled(random, 1, 100));
    const nonces = new Set();
    this.store.onCreate = (name, bytes) => {
      if (!name.includes("/records/")) return;
      const { holder, nonce } = JSON.parse(utf8Text(bytes));
      stage.announce(holder === "0" ? "record: release" : "record: claim", utf8Text(bytes));
      // A late request can store an old release again, or one of a series that has ended.
      if (holder !== "0") this.isClaimed = true;
      else if (!nonces.has(nonce) && name.includes(`/${this.series()}/`)) this.isClaimed = false;
      nonces.add(nonce);
    };
    const archive = hasArchive ? new Bucket(stage, scaled(random, 1, 100)) : null;
    if (archive !== null) archive.onCreate = (name, bytes) => this.history.noteObject(name, bytes);
    const profile = {
      founderCount: 2,
      dns: "none",
      hasArchive,
      scrubIntervalMs: 5000,
      flags: { "self-managed": false },
      optionsOf: ({ machine, process }) => {
        const { store, url } = this.locations.get(machine) ?? { store: this.store, url: "a://w" };
        return { witness: Object.assign(store.filesOf(process).store, { url }) };
      },
    };
    this.site = new Site(stage, profile, archive, this.history);
    this.machines = this.site.machines.slice(0, 2);
    const { afterEvent } = stage.world;
    stage.world.afterEvent = () => {
      afterEvent();
      if (this.machines.every((machine) => this.holdsWitness(machine)))
        stage.report("two-leaders", "both members count alone");
    };
  }

  holdsWitness({ instance }: Machine): boolean {
    const raft = instance?.member?.node.raft;
    return raft?.countedVoters.length === 1 && raft.configuration.voters.length === 2;
  }

  viewOf({ instance }: Machine) {
    return instance?.member?.edge.witness.view();
  }

  peerOf(machine: Machine): Machine {
    return this.machines.find((each) => each !== machine);
  }

  /** Keeps a machine down until `site.deploy`. */
  kill(machine: Machine): void {
    machine.isDeployed = false;
    machine.instance?.kill();
  }

  cut(): void {
    for (const machine of this.machines)
      this.site.network.cut(machine.name, this.peerOf(machine).name);
  }

  /** Ends all faults, and waits until either member could continue alone. Returns the leader first. */
  async settle(isReady = () => true): Promise<Machine[]> {
    const { site, machines } = this;
    site.heal();
    this.store.heal();
    for (const machine of machines) site.deploy(machine);
    const isSettled = () =>
      machines.every((each) => each.instance?.isServing && !each.instance.isStopping) &&
      site.leader() !== undefined &&
      this.isWitnessReady() &&
      isReady();
    await this.require("the members do not share the witness", isSettled, SETTLE_MS);
    const leader = site.leader()?.machine ?? machines[0];
    for (const machine of machines) await this.requireService(machine);
    return [leader, this.peerOf(leader)];
  }

  /** Returns the name of the series of the store's marks, or null unless it has both. */
  series(): string | null {
    const marks = this.#objects(MARK);
    return marks.length === 2 ? marks.map(({ nonce }) => nonce).join("-") : null;
  }

  /** Returns the latest record of that series. */
  latestRecord() {
    return this.#objects(new RegExp(`/${this.series()}/records/`)).at(-1);
  }

  /** Views may be outdated, so both members must have read the store's latest record. */
  isWitnessReady(): boolean {
    const latest = this.latestRecord();
    const hasRead = (machine) =>
      this.viewOf(machine)?.state === "ready" &&
      machine.instance.member.node.raft.claimState().record.nonce === latest.nonce;
    return latest?.holder === "0" && this.machines.every(hasRead);
  }

  #objects(pattern: RegExp) {
    const { objects } = this.store.files.store;
    const names = [...objects.keys()].filter((name) => pattern.test(name));
    return names.sort().map((name) => JSON.parse(utf8Text(objects.get(name))));
  }

  /** The member must have every acknowledged write, and accept another one. */
  async requireService(machine: Machine): Promise<void> {
    const untilMs = this.stage.nowMs + 2 * FAILOVER_MS;
    while (this.stage.nowMs < untilMs) {
      const { instance } = machine;
      const isUp = instance?.isServing === true;
      if (isUp && (await this.history.check(instance)) && (await this.history.write(instance)))
        return;
      await this.stage.sleep(5 * POLL_MS);
    }
    this.stage.report("no-service", `${machine.name} does not serve: ${this.#describe()}`);
  }

  async require(failure: string, isDone: () => boolean, limitMs = FAILOVER_MS): Promise<void> {
    if (!(await this.until(isDone, limitMs)))
      this.stage.report("no-progress", `${failure}: ${this.#describe()}`);
  }

  async until(isDone: () => boolean, limitMs = FAILOVER_MS): Promise<boolean> {
    const untilMs = this.stage.nowMs + limitMs;
    while (!isDone()) {
      if (this.stage.nowMs >= untilMs) return false;
      await this.stage.sleep(POLL_MS);
    }
    return true;
  }

  #describe(): string {
    return this.machines.map((each) => `${each.name}: ${this.viewOf(each)?.message}`).join("; ");
  }
}
