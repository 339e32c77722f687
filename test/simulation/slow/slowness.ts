/** Makes the disks or links of one member or of all members slow, and keeps them so while the load continues. */
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { requestTimeoutMs } from "../../../src/server/wiring/member-options.ts";
import type { SimMember } from "../members/sim-member.ts";
import { ProgressCheck, type SlowParts } from "./progress-check.ts";
import { SteadyLoad } from "./steady-load.ts";

export const SLOW_FOCUSES = [
  "slowDisks",
  "slowLeader",
  "slowElection",
  "slowLinks",
  "slowCatchUp",
  "bulkLeader",
  "bulkFollower",
  "sharedStall",
] as const;

export type SlowFocus = (typeof SLOW_FOCUSES)[number];

const WARM_UP_MS = 1000;
const DURATION_MS = 8000;
const SYNC_MS_MIN = 400;
/** A write that begins a segment of the log takes three syncs, which must not exceed the request timeout. */
const SYNC_MS_MAX = 1800;
const LARGE_PUTS = 4;

export class Slowness {
  readonly #parts: SlowParts;
  readonly #random: SeededRandom;
  readonly #load: SteadyLoad;
  readonly #check: ProgressCheck;
  readonly #members: readonly SimMember[];

  constructor(parts: SlowParts) {
    this.#parts = parts;
    this.#random = parts.world.random("slowness");
    this.#load = new SteadyLoad(parts);
    this.#check = new ProgressCheck(parts, this.#load);
    this.#members = parts.cluster.members;
  }

  run(focus: SlowFocus): void {
    const [check, members] = [this.#check, this.#members];
    check.demand("the start", () => members.every(({ isReady }) => isReady));
    this.#load.start(members);
    check.demandService(WARM_UP_MS);
    if (check.hasFailed) return;
    const leader = check.begin();
    this[focus](leader, this.#random.pick(members.filter((each) => each !== leader)));
    this.#load.stop();
    for (const { disk } of members) disk.slowSyncMs = 0;
  }

  /** No quorum of the followers is faster than the leader, which must stay, also when the disks recover. */
  slowDisks(leader: SimMember, follower: SimMember): void {
    const all = this.#members;
    const allBut = (member) => all.filter((each) => each !== member);
    const slow = this.#random.pick([all, all, all, [follower], allBut(follower), allBut(leader)]);
    this.#slowDown(slow, this.#between(SYNC_MS_MIN, SYNC_MS_MAX));
    this.#check.demandService(DURATION_MS);
    this.#slowDown(slow, 0);
    this.#check.demandService(SYNC_MS_MAX);
  }

  /** Only the leader's disk is slow, so another member must take over. */
  slowLeader(leader: SimMember): void {
    const { electionTimeoutMs } = leader.member!.options;
    leader.disk.slowSyncMs = electionTimeoutMs * this.#between(2, 8);
    this.#load.leases.delete(leader);
    // The next write may take a moment to arrive.
    this.#check.demandNewLeader(electionTimeoutMs + 700, 20_000);
    this.#check.demandService(DURATION_MS);
  }

  /** The leader fails, and each quorum of the others has a slow disk. */
  slowElection(leader: SimMember, follower: SimMember): void {
    const isEqual = this.#random.chance(0.7);
    const slow = this.#members.filter((each) => isEqual || each !== follower);
    this.#slowDown(slow, this.#between(SYNC_MS_MIN, SYNC_MS_MAX));
    this.#check.demandService(WARM_UP_MS);
    this.#load.leases.delete(leader);
    if (this.#random.chance(0.5)) leader.kill();
    else leader.losePower(this.#random.below(2 ** 31));
    this.#check.demandNewLeader(0, 60_000);
    this.#check.demandService(DURATION_MS);
  }

  /** Each large put occupies a link for longer than an election timeout. */
  slowLinks(leader: SimMember, follower: SimMember): void {
    const bytesPerMs = this.#between(20, 30);
    const narrow = this.#random.pick([this.#members, [leader], [follower]]);
    this.#narrow(narrow, bytesPerMs);
    // A leader may resign if writes time out behind only its own links, or if none succeeds for a request timeout.
    this.#check.mayHandOver = (current) =>
      (this.#load.hasFailedPut && narrow.every((each) => each === current)) ||
      this.#parts.world.nowMs - this.#load.lastPutMs >= requestTimeoutMs(leader.member!.options);
    const isBurst = this.#random.chance(0.5);
    let pending = 0;
    for (let i = 0; i < LARGE_PUTS; i++) {
      const bytes = Math.round(bytesPerMs * this.#between(1000, 2500));
      pending++;
      this.#load.put(this.#random.pick(this.#members), `large${i}`, bytes, () => pending--);
      if (!isBurst) this.#check.demand("a large put", () => pending === 0);
    }
    this.#check.demandService(isBurst ? DURATION_MS : 0);
  }

  /** A follower returns over a link that is several times as fast as the writes, but needs seconds for a snapshot. */
  slowCatchUp(leader: SimMember, follower: SimMember): void {
    this.#load.leases.delete(follower);
    follower.kill();
    this.#load.put(leader, "large", this.#random.below(100_000), () => {});
    this.#check.demandService(DURATION_MS);
    this.#narrow([follower], this.#between(20, 60));
    // Without a pre-vote, a member that starts may depose the leader.
    follower.flags = { "pre-vote": true };
    follower.start();
    this.#slowDown([follower], this.#random.pick([0, 50, 200, 600]));
    this.#check.demandCatchUp(follower);
  }

  /** The leader's links carry heartbeats but too little data, so another member must take over. */
  bulkLeader(leader: SimMember): void {
    const { electionTimeoutMs } = leader.member!.options;
    this.#load.leases.delete(leader);
    this.#limitBulk(leader);
    // A write that was under way may still succeed, and the followers' reports take a moment.
    this.#check.demandNewLeader(requestTimeoutMs({ electionTimeoutMs }) + 3000, 20_000);
    this.#check.allowSnapshots();
    this.#check.demandService(2 * DURATION_MS);
  }

  /** The same fault at a follower costs no election. */
  bulkFollower(_: SimMember, follower: SimMember): void {
    this.#load.leases.delete(follower);
    this.#limitBulk(follower);
    this.#check.allowSnapshots();
    this.#check.demandService(3 * DURATION_MS);
  }

  /** All disks hang, and all but the leader's recover. The outage must not delay the handover for long. */
  sharedStall(leader: SimMember): void {
    const { electionTimeoutMs } = leader.member!.options;
    const outageMs = this.#between(2000, 30_000);
    const limitMs = 10 * electionTimeoutMs;
    this.#load.leases.delete(leader);
    for (const each of this.#members)
      each.disk.stall(outageMs + (each === leader ? 2 * limitMs : 0));
    this.#check.demandLeaderOnly(outageMs);
    this.#check.demandNewLeader(limitMs, 20_000);
    this.#check.demandService(DURATION_MS);
  }

  #limitBulk({ name }: SimMember): void {
    const limit = this.#random.pick([{ packetBytesMax: 1400 }, { bytesPerMs: 0.1 }]);
    this.#load.valueBytes = 2000;
    for (const other of this.#members) {
      this.#parts.network.limitBulk(name, other.name, limit);
      this.#parts.network.limitBulk(other.name, name, limit);
    }
  }

  /** Shared storage does not change its speed for all members at exactly the same time. */
  #slowDown(members: readonly SimMember[], syncMs: number): void {
    for (const { name, disk } of members) {
      this.#parts.world.after(this.#random.below(50), () => {
        this.#parts.world.note(`syncs of ${name} take ${syncMs} ms`);
        disk.slowSyncMs = syncMs;
      });
    }
  }

  #narrow(members: readonly SimMember[], bytesPerMs: number): void {
    const { world, network } = this.#parts;
    for (const { name } of members) {
      world.note(`links of ${name} carry ${bytesPerMs} bytes per ms`);
      for (const other of this.#members) {
        network.queue(name, other.name).setBandwidth(bytesPerMs);
        network.queue(other.name, name).setBandwidth(bytesPerMs);
      }
    }
  }

  #between(min: number, max: number): number {
    return min + this.#random.next() * (max - min);
  }
}
