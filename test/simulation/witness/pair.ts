/** Two machines with the real supervisor, their witness, and the checks of what they promise. */
import { utf8Text } from "../../../src/base/bytes.ts";
import { Bucket } from "../archive/bucket.ts";
import { type Stage, scaled } from "../archive/stage.ts";
import { History } from "../lifecycle/history.ts";
import { type Machine, Site } from "../managed/site.ts";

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
  /** Holder in the record that was created last. */
  holder = "0";

  constructor(stage: Stage, hasArchive: boolean) {
    const random = stage.world.random("pair");
    this.stage = stage;
    this.history = new History(stage, 2);
    this.store = new Bucket(stage, scaled(random, 1, 100));
    this.store.onCreate = (name, bytes) => {
      if (!name.includes("/records/")) return;
      this.holder = JSON.parse(utf8Text(bytes)).holder;
      stage.announce(this.holder === "0" ? "record: release" : "record: claim", utf8Text(bytes));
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
      this.#isWitnessReady() &&
      isReady();
    await this.require("the members do not share the witness", isSettled, SETTLE_MS);
    const leader = site.leader()?.machine ?? machines[0];
    for (const machine of machines) await this.requireService(machine);
    return [leader, this.peerOf(leader)];
  }

  /** Views may be outdated, so both members must have read the same record, which still exists. */
  #isWitnessReady(): boolean {
    const names = [...this.store.files.store.objects.keys()];
    const nonces = this.machines.map((machine) =>
      this.viewOf(machine).state === "ready"
        ? machine.instance.member.node.raft.claimState().record.nonce
        : undefined,
    );
    const textOf = (name) => utf8Text(this.store.files.store.objects.get(name));
    const own = names.find((name) => textOf(name).includes(`"nonce":"${nonces[0]}"`));
    return (
      this.holder === "0" &&
      nonces[0] === nonces[1] &&
      own !== undefined &&
      names
        .filter((name) => /^witness\/\w+\/members\//.test(name))
        .filter((name) => own.includes(JSON.parse(textOf(name)).nonce)).length === 2
    );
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
