/** Demands progress while a cluster is slow. The other checkers demand it only after the faults have ended. */

import type { SimCluster } from "../members/sim-cluster.ts";
import type { SimMember } from "../members/sim-member.ts";
import type { Recorder } from "../oracles/recorder.ts";
import type { SimNetwork } from "../world/sim-network.ts";
import type { SimWorld } from "../world/sim-world.ts";
import type { SteadyLoad } from "./steady-load.ts";

const CHECK_INTERVAL_MS = 50;
const SERVICE_MS_MAX = 30_000;
const CATCH_UP_MS_MAX = 120_000;

export interface SlowParts {
  readonly world: SimWorld;
  readonly cluster: SimCluster;
  readonly network: SimNetwork;
  readonly recorder: Recorder;
}

export class ProgressCheck {
  mayHandOver = (_leader: SimMember): boolean => false;
  readonly #parts: SlowParts;
  readonly #load: SteadyLoad;
  /** The leader that must stay, or null while an election is allowed. */
  #expected: { leader: SimMember; term: number } | null = null;
  #snapshotsMax = Number.POSITIVE_INFINITY;
  #mayAllBeUnready = false;

  constructor(parts: SlowParts, load: SteadyLoad) {
    this.#parts = parts;
    this.#load = load;
  }

  get hasFailed(): boolean {
    return this.#parts.recorder.violations.length > 0;
  }

  /** Forbids elections and snapshots from now on, and returns the leader. */
  begin(): SimMember {
    const leader = this.#parts.cluster.leader()!;
    this.#mayAllBeUnready = false;
    this.#expected = { leader, term: leader.member!.node.term() };
    this.#snapshotsMax = this.#parts.network.counts.snapshots;
    return leader;
  }

  /** Runs the simulation until `isDone`, which must happen within `limitMs`. */
  demand(what: string, isDone: () => boolean, limitMs = SERVICE_MS_MAX): void {
    const { world } = this.#parts;
    const untilMs = world.nowMs + limitMs;
    while (!this.hasFailed && !isDone()) {
      if (world.nowMs > untilMs) this.#report("no-progress", `${what} took over ${limitMs} ms`);
      world.runUntil(world.nowMs + CHECK_INTERVAL_MS, () => this.hasFailed);
      if (!this.hasFailed) this.#check();
    }
  }

  /** Lets the load run for `durationMs`, after which further writes and reads must succeed. */
  demandService(durationMs: number): void {
    const { world } = this.#parts;
    const untilMs = world.nowMs + durationMs;
    this.demand("the load", () => world.nowMs >= untilMs, Number.POSITIVE_INFINITY);
    const { served } = this.#load;
    const { put, range } = served;
    this.demand("a write and a read", () => served.put > put && served.range > range);
  }

  /** Only the leader and the leases must last for `durationMs`, because no member can write. */
  demandLeaderOnly(durationMs: number): void {
    const { world } = this.#parts;
    const untilMs = world.nowMs + durationMs;
    this.#mayAllBeUnready = true;
    this.demand("the outage", () => world.nowMs >= untilMs - CHECK_INTERVAL_MS, Infinity);
  }

  allowSnapshots(): void {
    this.#snapshotsMax = Number.POSITIVE_INFINITY;
  }

  /** The leader must give up within `stepDownMs`, and another member must lead `electionMs` later. */
  demandNewLeader(stepDownMs: number, electionMs: number): void {
    const { cluster } = this.#parts;
    const { leader } = this.#expected!;
    this.#expected = null;
    this.#snapshotsMax = Number.POSITIVE_INFINITY;
    this.demand(`the resignation of ${leader.name}`, () => cluster.leader() !== leader, stepDownMs);
    this.#demandElection(electionMs, leader);
  }

  /** All members must follow one leader other than `excluded`, which must then stay. */
  #demandElection(electionMs: number, excluded?: SimMember): void {
    const { cluster } = this.#parts;
    const isFollowed = (next) =>
      cluster.serving().every(({ member }) => member!.node.leader() === next?.memberId);
    const isElected = () => cluster.leader() !== excluded && isFollowed(cluster.leader());
    this.demand("an election", isElected, electionMs);
    if (this.hasFailed) return;
    this.begin();
    // The new leader has not kept its log for the others.
    this.#snapshotsMax += cluster.members.length - 1;
  }

  /** The follower must reach the end of the log with at most one snapshot. */
  demandCatchUp(follower: SimMember): void {
    const { leader } = this.#expected!;
    this.#snapshotsMax++;
    // The leader moves on during the snapshot, and again while the follower receives the entries after it.
    for (let round = 0; round < 3 && !this.hasFailed; round++) {
      const commit = leader.member!.node.commit();
      const hasApplied = () => follower.member!.node.appliedIndex() >= commit;
      this.demand(`the catch-up of ${follower.name}`, hasApplied, CATCH_UP_MS_MAX);
    }
  }

  #check(): void {
    if (this.#parts.network.counts.snapshots > this.#snapshotsMax) {
      this.#report(
        "needless-snapshot",
        "a follower gets a snapshot that the log should have saved",
      );
    }
    if (this.#expected === null) return;
    const members = this.#parts.cluster.serving();
    const isUnready = ({ member }) => member!.services.health.stalledDiskMs() > 0;
    if (!this.#mayAllBeUnready && members.every(isUnready)) {
      this.#report("none-ready", "all members fail the readiness check for their disks");
    }
    const { leader, term } = this.#expected;
    const { node, state } = leader.member!;
    if (!node.isLeader() || node.term() !== term) {
      if (this.mayHandOver(leader)) {
        this.#expected = null;
        this.allowSnapshots();
        this.#demandElection(SERVICE_MS_MAX);
        return;
      }
      this.#report("needless-election", `${leader.name} no longer leads term ${term}`);
    }
    for (const [{ name }, lease] of this.#load.leases) {
      if (!state.lessor.has(lease))
        this.#report("lost-lease", `a lease renewed at ${name} expired`);
    }
  }

  #report(rule: string, message: string): void {
    this.#parts.recorder.report({ rule, message });
  }
}
