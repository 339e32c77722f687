/** Faults that strike at random times. None of them destroys the last copy of the data. */
import type { Disk } from "../../../src/io/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { LINK_FAULTS } from "../archive/bucket.ts";
import { scaled } from "../archive/stage.ts";
import type { Machine, Site } from "./site.ts";

export class Faults {
  /** Whether a disk was replaced since this was last reset. Only that can cost the quorum. */
  hasLostDisk = false;
  readonly #site: Site;
  readonly #random: SeededRandom;
  /** Disks that were taken out of their machines. */
  readonly #oldDisks = new Map<Machine, Disk>();

  constructor(site: Site) {
    this.#site = site;
    this.#random = site.stage.world.random("faults");
  }

  strike(): void {
    const site = this.#site;
    const random = this.#random;
    const machine = random.pick(site.machines.filter(({ isDeployed }) => isDeployed));
    const durationMs = scaled(random, 200, 8000);
    const faults = {
      kill: () => this.#kill(machine, durationMs),
      "kill the leader": () => this.#kill(site.leader()?.machine ?? machine, durationMs),
      "power failure": () => {
        const disk = machine.instance?.disk;
        this.#kill(machine, durationMs);
        disk?.crash(random.below(2 ** 31));
      },
      stop: () => void machine.instance?.stop(),
      pause: () => this.#pause(machine, durationMs),
      wipe: () => this.swapDisk(machine, null),
      "wipe two": () => {
        for (const each of [machine, random.pick(site.machines)]) this.swapDisk(each, null);
      },
      "old disk": () => {
        for (const [owner, disk] of [...this.#oldDisks].slice(0, 1)) this.swapDisk(owner, disk);
      },
      partition: () => this.#partition(durationMs),
      "slow survey": () => {
        site.surveyDelays.set(`${machine.name}>${random.pick(site.machines).name}`, durationMs);
      },
      "wrong DNS answers": () => {
        site.isDnsFaulty = true;
      },
      "archive outage": () => site.bucket?.disturb(random.pick(LINK_FAULTS), durationMs, null),
    };
    const name = random.pick(Object.keys(faults));
    site.stage.announce(name, machine.name);
    faults[name]();
  }

  swapDisk(machine: Machine, disk: Disk | null): void {
    if (!this.#mayLose(machine)) return;
    this.#site.stage.announce(disk === null ? "disk wiped" : "old disk returned", machine.name);
    this.hasLostDisk = true;
    const previous = this.#site.swapDisk(machine, disk);
    if (previous === null) this.#oldDisks.delete(machine);
    else this.#oldDisks.set(machine, previous);
  }

  /** After a recovery or a refounding, an old disk could complete the quorum of the cluster before it. */
  destroyOldDisks(): void {
    this.#oldDisks.clear();
  }

  /** A voter must remain that no resize removes, and that empty founders are certain to find. */
  #mayLose(machine: Machine): boolean {
    const { machines, profile, ledger } = this.#site;
    if (!ledger.hasWrites) return profile.founderCount > 1 && this.#site.serving().length === 0;
    const foundCount = profile.dns === "exact" ? machines.length : profile.founderCount;
    const leader = this.#site.leader()?.member;
    return machines.slice(0, Math.min(foundCount, ledger.sizeMin)).some(({ instance }) => {
      if (instance?.isServing !== true || instance.machine === machine) return false;
      const isSettled = instance.machine.diskChangedMs < this.#site.stage.nowMs - 12_000;
      return (
        isSettled && leader?.node.raft.configuration.voters.includes(instance.member!.memberId)
      );
    });
  }

  #kill(machine: Machine, downMs: number): void {
    machine.downUntilMs = this.#site.stage.nowMs + downMs;
    machine.instance?.kill();
  }

  #pause({ instance }: Machine, durationMs: number): void {
    if (instance === null) return;
    instance.wasPaused = true;
    instance.process.pause();
    this.#site.stage.world.after(durationMs, () => {
      if (instance.isUp) instance.process.resume();
    });
  }

  #partition(durationMs: number): void {
    const { machines, network, stage } = this.#site;
    const side = machines.filter(() => this.#random.chance(0.4));
    const isOneWay = this.#random.chance(0.2);
    for (const { name: one } of side) {
      for (const { name: other } of machines.filter((each) => !side.includes(each))) {
        network.cut(one, other);
        if (!isOneWay) network.cut(other, one);
      }
    }
    stage.world.after(durationMs, () => network.heal());
  }
}
