/** A cluster without clients or faults, for stories that are told step by step. */
import type { MemberOptions } from "../../../src/server/index.ts";
import { type AgeBits, drawAge } from "../members/age.ts";
import { CLOCK_DRIFT_MAX, RandomSettings } from "../members/random-settings.ts";
import { SimCluster } from "../members/sim-cluster.ts";
import { LeaseOracle } from "../oracles/lease-oracle.ts";
import { MemberOracles } from "../oracles/member-oracles.ts";
import { Recorder } from "../oracles/recorder.ts";
import { SimNetwork } from "../world/sim-network.ts";
import { SimWorld } from "../world/sim-world.ts";

const LIMITS = {
  electionTimeoutsMs: [1000],
  heartbeatIntervalsMs: [100],
  mayLoseHistory: false,
  hasSmallQuotas: false,
};

export class QuietCluster {
  readonly world: SimWorld;
  readonly network: SimNetwork;
  readonly recorder = new Recorder();
  readonly cluster: SimCluster;

  constructor(size: number, overrides: Partial<MemberOptions> = {}, seed = 1, bits: AgeBits = 0) {
    const world = new SimWorld(seed);
    const { recorder } = this;
    const settings = new RandomSettings(world.random("settings"), LIMITS);
    const options = { clockDriftMax: CLOCK_DRIFT_MAX, ttlSecondsMax: 5, onGone() {} };
    const leases = new LeaseOracle(world, recorder, options);
    const oracles = new MemberOracles(world, recorder, leases);
    // Stories set clocks without telling the oracle.
    oracles.ttls.wrongClocks.add("any");
    this.world = world;
    this.network = new SimNetwork(world);
    const { network } = this;
    const age = drawAge(world, bits);
    const parts = { world, network, settings, overrides, oracles, recorder, age };
    this.cluster = new SimCluster(parts, size);
  }

  /** Lets time go on until the condition holds; throws when it does not within `ms`, or something broke. */
  until(what: string, condition: () => boolean, ms = 20_000): void {
    const endMs = this.world.nowMs + ms;
    const isDone = () => this.recorder.violations.length > 0 || condition();
    this.world.runUntil(endMs, isDone);
    const [violation] = this.recorder.violations;
    if (violation !== undefined) throw new Error(`${violation.rule}: ${violation.message}`);
    if (!condition()) throw new Error(`${what}: not within ${ms} ms`);
  }

  /** Nothing is asked of anybody meanwhile. */
  rest(ms: number): void {
    this.world.runUntil(this.world.nowMs + ms);
  }

  start(): void {
    this.cluster.start();
    this.until("all are ready", () => this.cluster.members.every(({ isReady }) => isReady));
  }
}
