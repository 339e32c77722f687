/**
 * The flags of simulated members. Each member draws its own, and may draw others at a restart. They reach the member
 * through the conversion that the executable uses.
 */
import type { RootLogger } from "../../../src/io/bun/log/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { memberOptions } from "../../../src/member/options-of-config.ts";
import {
  type Config,
  FLAGS,
  makeConfig,
  noGivenFlags,
} from "../../../src/member/settings/index.ts";
import type { MemberOptions } from "../../../src/server/index.ts";
import { NO_MEMORY, TEST_AUTH } from "../../../src/server/testing/stand-ins.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** Largest election timeout that any simulation uses. */
export const ELECTION_TIMEOUT_MS_MAX = 3000;
export const CLOCK_DRIFT_MAX = 0.1;
/** Chance that a member keeps its flags at a restart. */
const KEEP_CHANCE = 0.5;

/** What a simulation demands of the settings. */
export interface SettingsLimits {
  readonly electionTimeoutsMs: readonly number[];
  /** Each must be at most a fifth of every election timeout. */
  readonly heartbeatIntervalsMs: readonly number[];
  readonly hasLeaseReads?: boolean;
  /** Makes followers need snapshots often. */
  readonly hasShortLogs?: boolean;
  /** Whether history may be compacted although no client asks for that. */
  readonly mayLoseHistory: boolean;
  readonly hasSmallQuotas: boolean;
  /** Whether a member with a small quota may lack --compact-when-full, so that writes are rejected. */
  readonly mayFillUp?: boolean;
}

/** What the members of one run have in common. */
interface Plan extends SettingsLimits {
  readonly compaction: "all" | "some" | "none";
  readonly hasRetention: boolean;
  readonly hasMemoryLimits: boolean;
  readonly hasSmallDisks: boolean;
  readonly checksCorruption: boolean;
}

type Draw = (random: SeededRandom, plan: Plan) => unknown;

function oneOf(...values: unknown[]): Draw {
  return (random) => random.pick(values);
}

/** Draws the value of each flag that members may set as they like. Durations are in milliseconds. */
export const FLAG_DRAWS: Readonly<Record<string, Draw>> = {
  "election-timeout": (random, plan) => random.pick(plan.electionTimeoutsMs),
  "heartbeat-interval": (random, plan) => random.pick(plan.heartbeatIntervalsMs),
  "linearizable-read-mode": (_, plan) => (plan.hasLeaseReads ? "leader-lease" : "read-index"),
  "clock-drift-max": oneOf(CLOCK_DRIFT_MAX, CLOCK_DRIFT_MAX, 0.2),
  "initial-election-tick-advance": (random) => random.chance(0.8),
  "pre-vote": (random) => random.chance(0.9),
  "strict-reconfig-check": oneOf(true, false),
  "max-learners": oneOf(1, 1, 2),
  "auto-promote": (random) => random.chance(0.2),
  "auth-token-ttl": oneOf(5, 300, 300),
  "archive-sync-delay": oneOf(0, 5, 20),
  "snapshot-count": (random, plan) =>
    plan.hasShortLogs ? 10 + random.below(30) : random.pick([15, 50, 200, 5000]),
  // A log that is kept on request may fill a small disk.
  "snapshot-catchup-entries": (random, plan) => {
    if (plan.hasSmallDisks) return 0;
    return plan.hasShortLogs ? 1 + random.below(9) : random.pick([0, 0, 0, 3, 20, 5000]);
  },
  "max-snapshots": oneOf(1, 2, 5),
  "max-wals": (random, plan) => random.pick([1, 5, 5, plan.hasSmallDisks ? 1 : 0]),
  "backend-batch-interval": oneOf(0, 10, 40, 100),
  "backend-batch-limit": oneOf(5, 15, 1000),
  "page-cache-bytes": oneOf(64 * KIB, MIB, MIB),
  "quota-backend-bytes": (random, plan) =>
    plan.hasSmallQuotas && random.chance(0.8)
      ? 150_000 + random.below(250_000)
      : random.pick([0, 0, -1]),
  "compact-when-full": (random, { compaction }) =>
    compaction === "some" ? random.chance(0.5) : compaction === "all",
  "auto-disarm": (random) => random.chance(0.2),
  "memory-limit": (random, plan) =>
    plan.hasMemoryLimits ? random.pick([0, 128 * MIB, 200 * MIB, 1024 * MIB]) : 0,
  "auto-compaction-mode": (random, plan) =>
    plan.hasRetention && random.chance(0.3) ? "revision" : "periodic",
  "auto-compaction-retention": (random, plan) =>
    plan.hasRetention ? random.pick(["0", "2s", "5s", "20"]) : "0",
  "compaction-batch-limit": oneOf(20, 20, 1000, -1),
  "compaction-sleep-interval": oneOf(0, 5, 10),
  "max-txn-ops": oneOf(64, 128, 1024),
  "max-request-bytes": oneOf(256 * KIB, MIB),
  "max-response-bytes": oneOf(0, 4 * MIB),
  "watch-progress-notify-interval": oneOf(100, 400, 2000),
  "feature-gates": (random, { checksCorruption }) =>
    Object.entries({
      InitialCorruptCheck: checksCorruption && random.chance(0.8),
      CompactHashCheck: checksCorruption && random.chance(0.8),
      LeaseCheckpoint: random.chance(0.9),
      PriorityRequest: random.chance(0.5),
    })
      .map(([name, isOn]) => `${name}=${isOn}`)
      .join(),
  "corrupt-check-time": (random, plan) => (plan.checksCorruption ? random.pick([0, 1700]) : 0),
  "compact-hash-check-time": oneOf(900, 2500),
  "scrub-interval": (random, plan) => (plan.checksCorruption ? random.pick([0, 5000]) : 0),
  "downgrade-check-time": oneOf(1000, 5000),
  "warning-apply-duration": oneOf(1, 100),
  "warning-unary-request-duration": oneOf(1, 300),
};

/** What one start of a member gets. */
export interface DrawnSettings {
  readonly flags: Partial<Config>;
  readonly walSegmentBytes: number;
}

export class RandomSettings {
  readonly plan: Plan;
  readonly #random: SeededRandom;
  readonly #latest = new Map<string, DrawnSettings>();

  constructor(random: SeededRandom, limits: SettingsLimits) {
    this.#random = random;
    const mayKeepHistory = limits.mayFillUp || !limits.hasSmallQuotas;
    const compaction =
      mayKeepHistory && random.chance(0.25) ? random.pick(["some", "none"]) : "all";
    // Lease reads need equal timeouts. Some other clusters have them, too.
    const hasEqualTimeouts = random.chance(0.15) || limits.hasLeaseReads === true;
    const narrow = (values) => (hasEqualTimeouts ? [random.pick(values)] : values);
    this.plan = {
      ...limits,
      hasEqualTimeouts,
      electionTimeoutsMs: narrow(limits.electionTimeoutsMs),
      heartbeatIntervalsMs: narrow(limits.heartbeatIntervalsMs),
      compaction,
      hasRetention: random.chance(0.12) && limits.mayLoseHistory,
      hasMemoryLimits: random.chance(0.4),
      hasSmallDisks: random.chance(0.4) && limits.mayLoseHistory && compaction === "all",
      checksCorruption: random.chance(0.3),
    };
  }

  /** Returns the settings for the next start of a member. */
  next(name: string): DrawnSettings {
    const [random, latest] = [this.#random, this.#latest.get(name)];
    if (latest !== undefined && random.chance(KEEP_CHANCE)) return latest;
    const given = noGivenFlags();
    for (const [flag, draw] of Object.entries(FLAG_DRAWS)) {
      const unit = FLAGS.get(flag)!.kind === "duration" ? "ms" : "";
      given.values.set(flag, `${draw(random, this.plan)}${unit}`);
    }
    const made = makeConfig(given);
    if (!("config" in made)) throw new Error(made.message);
    const names = [...given.values.keys(), "isCatchupAutomatic"];
    const drawn = {
      flags: Object.fromEntries(names.map((each) => [each, made.config[each]])),
      walSegmentBytes: random.pick([16, 32, 64, 1024]) * KIB,
    };
    this.#latest.set(name, drawn);
    return drawn;
  }

  /** Returns the capacity of a new disk. */
  diskBytes(): number {
    const isSmall = this.plan.hasSmallDisks && this.#random.chance(0.7);
    return isSmall ? 12 * MIB + this.#random.below(6 * MIB) : Number.POSITIVE_INFINITY;
  }
}

export const DEFAULT_FLAGS: Config = makeConfig(noGivenFlags()).config;

/** Returns the options of a member with these flags. The caller adds its identity, disk, clock and network. */
export function optionsOfFlags(config: Config, log: RootLogger): MemberOptions {
  const hasMemoryLimit = config["memory-limit"] > 0;
  // Without the flag, the member would read the limit of the machine that runs the simulation.
  const limited = hasMemoryLimit ? config : { ...config, "memory-limit": 2 ** 50 };
  const options = memberOptions(limited, log, undefined, {});
  if (!("clock" in options)) throw new Error(options.message);
  return {
    ...options,
    memoryLimitBytes: hasMemoryLimit ? options.memoryLimitBytes : Number.POSITIVE_INFINITY,
    memory: NO_MEMORY,
    auth: { ...TEST_AUTH, tokens: options.auth.tokens, trustsCertificateNames: true },
  };
}
