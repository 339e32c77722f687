/** The hand that breaks things: each fault of the plan comes at random times, and most of them end again. */

import type { DiskOperation } from "../../../src/io/testing/fault-disk.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { ClientCall } from "../clients/client-call.ts";
import { changeConfiguration } from "../clients/configuration-changes.ts";
import { MembershipChanges } from "../clients/membership-changes.ts";
import { CLOCK_DRIFT_MAX } from "../members/random-settings.ts";
import type { SimCluster } from "../members/sim-cluster.ts";
import type { SimMember } from "../members/sim-member.ts";
import type { SimNetwork } from "../world/sim-network.ts";
import type { SimWorld } from "../world/sim-world.ts";
import {
  BULK_FAULTS,
  FAILOVER_FAULTS,
  FAULT_KINDS,
  type FaultKind,
  MACHINE_FAULTS,
  type Profile,
} from "./sim-profile.ts";

/** A stopped leader's clients may wait so long that others are elected many times over. */
const PAUSE_MS_MAX = 6000;
const CUT_MS_MAX = 7000;
const BULK_LIMIT_MS_MAX = 25_000;
const REFUSAL_MS_MAX = 3000;
/** What a failing disk refuses, once. The most common calls come several times. */
const DISK_ERRORS: readonly DiskOperation[] = [
  ...(["sync", "sync", "sync", "write", "write"] as const),
  ...(["open", "read", "truncate", "preallocate", "list"] as const),
  ...(["mkdir", "rename", "remove", "sync-directory"] as const),
];

export class SimFaults {
  readonly counts = new Map<FaultKind, number>();
  readonly #world: SimWorld;
  readonly #cluster: SimCluster;
  readonly #network: SimNetwork;
  readonly #profile: Profile;
  readonly #random: SeededRandom;
  readonly membership: MembershipChanges;
  #isStopped = false;

  constructor(parts: {
    world: SimWorld;
    cluster: SimCluster;
    network: SimNetwork;
    profile: Profile;
  }) {
    this.#world = parts.world;
    this.#cluster = parts.cluster;
    this.#network = parts.network;
    this.#profile = parts.profile;
    this.#random = parts.world.random("faults");
    this.membership = new MembershipChanges(parts.world, parts.cluster);
  }

  start(): void {
    for (const kind of [...FAULT_KINDS, ...MACHINE_FAULTS, ...FAILOVER_FAULTS, ...BULK_FAULTS]) {
      const intervalMs = this.#profile.faults[kind];
      if (intervalMs !== undefined) this.#plan(kind, intervalMs);
    }
  }

  stop(): void {
    this.#isStopped = true;
    for (const { disk } of this.#cluster.members) disk.clearFaults();
  }

  /** Ends what only this hand can end. */
  repair(): void {
    if (!this.#profile.archive?.isSynced) this.membership.finish();
  }

  #plan(kind: FaultKind, intervalMs: number): void {
    const delayMs = Math.min(-intervalMs * Math.log(1 - this.#random.next()), 10 * intervalMs);
    this.#world.after(delayMs, () => {
      if (this.#isStopped) return;
      if (this.#break(kind)) this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
      this.#plan(kind, intervalMs);
    });
  }

  /** False when nothing could be broken that way. */
  #break(kind: FaultKind): boolean {
    switch (kind) {
      case "powerAll":
      case "killAll":
        for (const each of this.#cluster.members) this.#crash(each, kind === "powerAll");
        return true;
      case "killLeader": {
        const leader = this.#cluster.leader();
        return leader !== null && this.#breakOne("kill", leader);
      }
      case "refuseLeader":
        return this.#refuse(this.#cluster.leader(), 0.9);
      case "refuseLink":
        return this.#refuse(this.#pick(this.#cluster.serving()), 0.4);
      case "pauseLeader":
        return this.#pause(this.#cluster.leader());
      case "isolateLeader":
        return this.#isolate(this.#cluster.leader());
      case "isolateFollower": {
        const leader = this.#cluster.leader();
        const others = this.#cluster.serving().filter((each) => each !== leader);
        return this.#isolate(this.#pick(others));
      }
      case "partition":
        return this.#partition();
      case "badLinks":
        return this.#badLinks();
      case "limitBulk":
        return this.#limitBulk();
      case "transfer":
        return this.#transfer();
      case "membership":
        return this.membership.change();
      case "replace":
        return this.membership.replace();
      default: {
        const member = this.#pick(this.#cluster.serving());
        return member !== null && this.#breakOne(kind, member);
      }
    }
  }

  #breakOne(kind: FaultKind, member: SimMember): boolean {
    switch (kind) {
      case "kill":
      case "power":
        this.#crash(member, kind === "power");
        return true;
      case "crashAt":
        member.disk.crashAfter = member.disk.operationCount + this.#random.below(60);
        return true;
      case "flicker":
        return this.#flicker(member);
      case "crashSweep":
        member.crashNext.sweep = true;
        return true;
      case "crashSnapshot":
        member.crashNext.snapshot = true;
        return true;
      case "pause":
        return this.#pause(member);
      case "oneWay":
        return this.#oneWay(member);
      case "slowLink":
        return this.#slowLink(member);
      case "stallDisk":
        this.#world.note(`stall ${member.name}`);
        member.disk.stall(200 + this.#random.below(this.#random.chance(0.3) ? 6000 : 1500));
        return true;
      case "diskError": {
        const operation = this.#pick(DISK_ERRORS)!;
        const skip = this.#random.below(6);
        this.#world.note(`disk error ${member.name} ${operation}`);
        member.disk.inject({ operation, skip, effect: { kind: "fail", code: "EIO" } });
        return true;
      }
      case "diskFull":
        return this.#diskFull(member);
      case "drift": {
        // Any two clocks stay within the bound.
        member.process.drift(1 + CLOCK_DRIFT_MAX * 0.95 * this.#random.next());
        return true;
      }
      case "wallJump":
        member.process.jumpWall((this.#random.next() - 0.5) * 10 ** this.#random.below(9));
        member.oracles.ttls.wrongClocks.add(member.name);
        return true;
      case "fillMemory": {
        const limitBytes = member.member?.options.memoryLimitBytes ?? Number.POSITIVE_INFINITY;
        if (limitBytes === Number.POSITIVE_INFINITY) return false;
        this.#world.note(`fill the memory of ${member.name}`);
        member.memory.fill(limitBytes * (1 - 0.3 * this.#random.next()), this.#random.below(3000));
        return true;
      }
      case "configure":
        changeConfiguration(member, this.#profile.settings, this.#random);
        return true;
      case "cleanRestart":
        member.stop(() => this.#cluster.restartLater(member));
        return true;
      case "rot":
        return this.#rot(member);
      case "succeed":
        if (!this.#cluster.canLoseDisk()) return false;
        this.#cluster.replace(member);
        return true;
      case "vanish":
        if (!this.#cluster.canLoseDisk()) return false;
        this.#cluster.loseMachine(member);
        return true;
      case "defragment":
        member.process.input(0, () =>
          member.services?.maintenance.defragment({}, new ClientCall(() => {})),
        );
        return true;
      default:
        return false;
    }
  }

  #crash(member: SimMember, withPower: boolean): void {
    if (member.isRetired) return;
    if (withPower) member.losePower(this.#random.below(2 ** 31));
    else member.kill();
    // Some come back at once: right after they promised something.
    this.#cluster.restartLater(
      member,
      this.#random.chance(0.4) ? this.#random.below(50) : undefined,
    );
  }

  /** Killed, back at once, and then the power goes: was what it read after the kill on the disk? */
  #flicker(member: SimMember): boolean {
    member.kill();
    this.#cluster.restartLater(member, this.#random.below(20));
    if (this.#random.chance(0.5)) member.disk.stall(this.#random.below(800));
    const isForAll = this.#random.chance(0.3);
    this.#world.after(20 + this.#random.below(500), () => {
      if (this.#isStopped) return;
      for (const each of isForAll ? this.#cluster.members : [member]) this.#crash(each, true);
    });
    return true;
  }

  #pause(member: SimMember | null): boolean {
    if (member === null || member.process.isPaused || !member.isUp) return false;
    member.pause();
    const { life } = member.process;
    this.#world.after(50 + this.#random.below(PAUSE_MS_MAX), () => {
      if (member.process.life === life) member.resume();
    });
    return true;
  }

  #isolate(member: SimMember | null): boolean {
    if (member === null) return false;
    const others = this.#cluster.members.filter((each) => each !== member);
    this.#cut([member], others, true);
    return true;
  }

  /** Makes a running member seem dead to a share of the others, often only for a moment. */
  #refuse(member: SimMember | null, share: number): boolean {
    if (member === null) return false;
    const others = this.#cluster.members.filter(
      (each) => each !== member && this.#random.chance(share),
    );
    const durationMs = REFUSAL_MS_MAX ** this.#random.next();
    this.#world.note(
      `refuse ${member.name} to ${namesOf(others)} for ${Math.round(durationMs)} ms`,
    );
    for (const other of others) this.#network.refuse(member.name, other.name, durationMs);
    return others.length > 0;
  }

  #partition(): boolean {
    const sides: [SimMember[], SimMember[]] = [[], []];
    for (const each of this.#cluster.members) sides[this.#random.below(2)]!.push(each);
    this.#cut(sides[0], sides[1], true);
    return sides[0].length > 0 && sides[1].length > 0;
  }

  #oneWay(member: SimMember): boolean {
    const others = this.#cluster.members.filter((each) => each !== member);
    const some = others.filter(() => this.#random.chance(0.6));
    if (this.#random.chance(0.5)) this.#cut([member], some, false);
    else this.#cut(some, [member], false);
    return some.length > 0;
  }

  #cut(from: readonly SimMember[], to: readonly SimMember[], bothWays: boolean): void {
    this.#world.note(`cut ${namesOf(from)} from ${namesOf(to)}${bothWays ? "" : " one way"}`);
    for (const a of from) {
      for (const b of to) {
        this.#network.cut(a.name, b.name);
        if (bothWays) this.#network.cut(b.name, a.name);
      }
    }
    this.#healLater();
  }

  #healLater(): void {
    this.#world.after(100 + this.#random.below(CUT_MS_MAX), () => {
      if (this.#isStopped) return;
      this.#world.note("heal");
      this.#network.heal();
    });
  }

  #badLinks(): boolean {
    this.#world.note("bad links");
    const loss = this.#random.next() * 0.4;
    const duplication = this.#random.next() * 0.4;
    const reordering = this.#random.next() * 0.5;
    const delayMsMean = this.#random.below(120);
    for (const a of this.#cluster.members) {
      for (const b of this.#cluster.members) {
        const quality = { delayMsMin: 0.5, delayMsMean, loss, duplication, reordering };
        if (a !== b && this.#random.chance(0.6)) this.#network.degrade(a.name, b.name, quality);
      }
    }
    this.#healLater();
    return true;
  }

  /** Strikes the leader, any member or all, in one direction or both. Other faults do not end it early. */
  #limitBulk(): boolean {
    const { members } = this.#cluster;
    const random = this.#random;
    const leader = this.#cluster.leader() ?? members[0]!;
    const struck = random.pick([[leader], [leader], [random.pick(members)], members]);
    const limit = random.pick([{ packetBytesMax: 100 + random.below(400) }, { bytesPerMs: 0.05 }]);
    const direction = random.pick(["out", "in", "both"]);
    const links = struck.flatMap(({ name }) =>
      members.flatMap((other) => [
        ...(direction === "in" ? [] : [[name, other.name]]),
        ...(direction === "out" ? [] : [[other.name, name]]),
      ]),
    );
    for (const [from, to] of links) this.#network.limitBulk(from, to, limit);
    this.#world.after(random.below(BULK_LIMIT_MS_MAX), () => {
      for (const [from, to] of links) this.#network.limitBulk(from, to, {});
    });
    return true;
  }

  #slowLink(member: SimMember): boolean {
    const other = this.#pick(this.#cluster.members.filter((each) => each !== member));
    if (other === null) return false;
    const delayMsMin = this.#random.below(800);
    const quality = { ...this.#network.quality, delayMsMin, delayMsMean: delayMsMin / 4 };
    this.#network.degrade(member.name, other.name, quality);
    this.#healLater();
    return true;
  }

  #diskFull(member: SimMember): boolean {
    const { disk } = member;
    this.#world.note(`full ${member.name}`);
    disk.fill(this.#random.below(64 * 1024), 2000 + this.#random.below(5000));
    return true;
  }

  #transfer(): boolean {
    const leader = this.#cluster.leader();
    const target = this.#pick(this.#cluster.serving().filter((each) => each !== leader));
    if (leader === null || target === null) return false;
    this.#world.note(`transfer ${leader.name} to ${target.name}`);
    leader.process.input(0, () =>
      leader.services?.maintenance.moveLeader(
        { targetID: target.memberId },
        new ClientCall(() => {}),
      ),
    );
    return true;
  }

  /** One bit of a member's log or database, while it is down; never of more members than the others can replace. */
  #rot(member: SimMember): boolean {
    const { members } = this.#cluster;
    if (members.some(({ isRotten, isRetired }) => isRotten || isRetired)) return false;
    if (this.membership.isBusy) return false;
    // Whoever was never promoted does not count: without a vote more there may be no majority.
    const known = members.flatMap(({ member }) => member?.state.membership.members() ?? []);
    if (known.some(({ isLearner }) => isLearner)) return false;
    if (!member.disk.exists("/data/member/wal")) return false;
    member.kill();
    const paths = member.disk
      .list("/data/member/wal")
      .filter((name) => name.endsWith(".wal"))
      .map((name) => `/data/member/wal/${name}`);
    const path = this.#pick(paths);
    if (path === null) return false;
    const used = usedBytes(member.disk.contents(path));
    member.disk.rot(path, this.#random.below(Math.max(1, used)), 1 << this.#random.below(8));
    member.isRotten = true;
    this.#world.note(`rot ${member.name} ${path}`);
    this.#cluster.restartLater(member);
    return true;
  }

  #pick<Item>(items: readonly Item[]): Item | null {
    return items.length === 0 ? null : items[this.#random.below(items.length)]!;
  }
}

/** Up to the last byte that is not zero: the rest of a log was never written. */
function usedBytes(bytes: Uint8Array): number {
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  return end;
}

function namesOf(members: readonly SimMember[]): string {
  return members.map(({ name }) => name).join("+");
}
