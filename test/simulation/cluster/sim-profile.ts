/**
 * What kind of run a seed is: each one switches on some faults and some requests only, so that rare
 * combinations come up (swarm testing); and now and then one aims at a schedule that chance would hardly find.
 */

import { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import type { RequestMix } from "../clients/request-maker.ts";
import { ELECTION_TIMEOUT_MS_MAX, type SettingsLimits } from "../members/random-settings.ts";
import type { ArchiveSettings } from "../members/sim-archive.ts";
import { SLOW_FOCUSES, type SlowFocus } from "../slow/slowness.ts";
import { GOOD_LINK, type LinkQuality } from "../world/sim-network.ts";
import type { StoreQuality } from "../world/sim-store.ts";

/** How often each fault comes on average, in milliseconds; absent: never. */
export type FaultPlan = Partial<Record<FaultKind, number>>;

export const FAULT_KINDS = [
  "kill",
  "flicker",
  "power",
  "powerAll",
  "killAll",
  "crashAt",
  "crashSweep",
  "crashSnapshot",
  "pause",
  "pauseLeader",
  "partition",
  "isolateLeader",
  "isolateFollower",
  "oneWay",
  "badLinks",
  "slowLink",
  "stallDisk",
  "diskError",
  "diskFull",
  "drift",
  "wallJump",
  "transfer",
  "cleanRestart",
  "membership",
  "replace",
  "rot",
  "defragment",
  "fillMemory",
  "configure",
] as const;

/**
 * A machine is gone for good and the next one has an empty disk, or the next one starts although the first is alive.
 * For members whose disk is only a cache.
 */
export const MACHINE_FAULTS = ["vanish", "succeed"] as const;

/** Faults that make members report their leader as down, rightly or wrongly. */
export const FAILOVER_FAULTS = ["killLeader", "refuseLeader", "refuseLink"] as const;

/** Links of one member or of all that drop or starve only bulk data. */
export const BULK_FAULTS = ["limitBulk"] as const;

export type FaultKind =
  | (typeof BULK_FAULTS)[number]
  | (typeof FAULT_KINDS)[number]
  | (typeof MACHINE_FAULTS)[number]
  | (typeof FAILOVER_FAULTS)[number];

export interface Profile {
  readonly name: string;
  readonly size: number;
  readonly durationMs: number;
  readonly settings: SettingsLimits;
  readonly quality: LinkQuality;
  readonly mix: RequestMix;
  readonly keys: number;
  readonly clients: number;
  readonly thinkMsMean: number;
  readonly watchers: number;
  readonly watcherStallMsMax: number;
  readonly leaseSecondsMax: number;
  readonly faults: FaultPlan;
  readonly syncMsMax: number;
  /** Null for clusters that archive nothing. */
  readonly archive: ArchiveSettings | null;
  /** The store of --witness. Absent without the flag. */
  readonly witness?: StoreQuality;
}

const FOCUSES = [
  "swarm",
  "swarm",
  "swarm",
  "lagging",
  "compaction",
  "restarts",
  "pauses",
  "leases",
  "leaseReads",
  "membership",
  "disks",
  "maintenance",
  "calm",
  "single",
  "deadlines",
  "full",
] as const;

/** Runs of many minutes: leases that outlive leaders, and checkpoints of them. Long, so there are few. */
const LONG = "longLeases";
const LONG_SHARE = 0.01;

/** Runs with authentication. They are drawn apart, so that all other seeds stay what they are. */
export const USERS = "users";
const USERS_SHARE = 0.07;

/** Runs with an archive, beside whatever else the seed draws; also drawn apart. */
const ARCHIVE = "archive";
const ARCHIVE_SHARE = 0.07;

/** Runs with the faults of fast failover, in addition to the others. They are drawn apart too. */
const FAILOVER = "failover";
const FAILOVER_SHARE = 0.3;

/** Runs with links that limit bulk data, in addition to the other faults. They are drawn apart too. */
const BULK = "bulk";
const BULK_SHARE = 0.1;

/** Runs with a witness, as a share of those that begin with two members. They are drawn apart too. */
const WITNESS = "witness";
const WITNESS_SHARE = 0.6;

/** Runs whose only fault is lasting slowness, so that progress can be demanded all the time. */
const SLOW = "slow";
const SLOW_SHARE = 0.1;

type Focus = (typeof FOCUSES)[number] | typeof LONG | typeof USERS;

export function profileOf(seed: number, wanted?: string): Profile {
  const profile = profileWithoutWitness(seed, wanted);
  const random = new SeededRandom(Math.imul(seed, 0x2545f491) ^ 0x3c6ef372);
  const isDrawn = wanted === undefined && profile.size === 2 && random.chance(WITNESS_SHARE);
  if (!isDrawn && wanted !== WITNESS) return profile;
  const chance = (most: number): number => (random.chance(0.5) ? random.next() * most : 0);
  const witness = {
    delayMsMean: pick(random, [1, 10, 60, 300]),
    refused: chance(0.3),
    answerLost: chance(0.3),
    halved: chance(0.03),
  };
  return { ...profile, witness };
}

function profileWithoutWitness(seed: number, wanted?: string): Profile {
  const slow = new SeededRandom(Math.imul(seed, 0x27d4eb2f) ^ 0x165667b1);
  const isSlow = (slow.chance(SLOW_SHARE) && wanted === undefined) || wanted === SLOW;
  const slowFocus = isSlow ? pick(slow, SLOW_FOCUSES) : wanted;
  if (SLOW_FOCUSES.includes(slowFocus)) return slowProfile(seed, slowFocus);
  const random = new SeededRandom(Math.imul(seed, 0xc2b2ae35) ^ 0x27d4eb2f);
  const hasArchive = random.chance(ARCHIVE_SHARE) || wanted === ARCHIVE;
  const plain = plainProfile(
    seed,
    [ARCHIVE, FAILOVER, BULK, WITNESS].includes(wanted) ? undefined : wanted,
    wanted === WITNESS ? 2 : undefined,
  );
  const profile = hasArchive ? withArchive(random, plain) : plain;
  const hasFailovers = random.chance(FAILOVER_SHARE) && profile.name !== "calm";
  const failing = hasFailovers || wanted === FAILOVER ? withFailovers(random, profile) : profile;
  const hasBulkLimits =
    wanted === undefined && profile.name !== "calm" && random.chance(BULK_SHARE);
  return hasBulkLimits || wanted === BULK ? withBulkLimits(failing) : failing;
}

/** A leader gives way only after a request timeout, so these runs are longer. */
function withBulkLimits(profile: Profile): Profile {
  if (profile.size === 1) return profile;
  const durationMs = Math.max(profile.durationMs, 30_000);
  return { ...profile, durationMs, faults: { ...profile.faults, limitBulk: durationMs / 3 } };
}

function slowProfile(seed: number, focus: SlowFocus): Profile {
  const calm = plainProfile(seed, "calm");
  return {
    ...calm,
    name: focus,
    size: Math.max(3, calm.size),
    settings: {
      electionTimeoutsMs: [600, 1000],
      heartbeatIntervalsMs: [50, 100],
      hasLeaseReads: calm.settings.hasLeaseReads,
      hasShortLogs: true,
      mayLoseHistory: false,
      hasSmallQuotas: false,
    },
    quality: GOOD_LINK,
    clients: 0,
    faults: {},
  };
}

function withFailovers(random: SeededRandom, profile: Profile): Profile {
  if (profile.size === 1) return profile;
  const faults = { ...profile.faults };
  for (const kind of FAILOVER_FAULTS) faults[kind] = profile.durationMs / (2 + random.below(8));
  return { ...profile, faults };
}

function withArchive(random: SeededRandom, profile: Profile): Profile {
  const { membership: _, ...faults } = profile.faults;
  // Otherwise one member may lose writes, and says so by skipping revisions.
  const isSynced = profile.size === 1;
  const machineMs = Math.max(5000, profile.durationMs / 8);
  const chance = (most: number): number => (random.chance(0.5) ? random.next() * most : 0);
  return {
    ...profile,
    // A machine can only take the place of a cluster of one.
    faults: isSynced ? { ...faults, vanish: machineMs, succeed: machineMs } : profile.faults,
    archive: {
      isSynced,
      intervalMs: pick(random, [100, 300, 1000]),
      // All that a synced member wrote is compared at the end.
      retentionMs: isSynced ? 0 : pick(random, [0, 5000, 86_400_000]),
      objectsPerMerge: pick(random, [3, 10, 50]),
      isEncrypted: random.chance(0.3),
      quality: {
        delayMsMean: pick(random, [1, 10, 60]),
        refused: chance(0.2),
        answerLost: chance(0.2),
        // Nobody reads it again, because real stores tell the length of an object.
        halved: chance(0.03),
      },
    },
  };
}

function plainProfile(seed: number, wanted?: string, wantedSize?: number): Profile {
  const random = new SeededRandom(Math.imul(seed, 0x9e3779b1) ^ 0x5bd1e995);
  const drawn = random.chance(LONG_SHARE) ? LONG : pick(random, FOCUSES);
  const hasUsers = new SeededRandom(Math.imul(seed, 0x85ebca6b) ^ 0x2545f491).chance(USERS_SHARE);
  const focus = (wanted ?? (hasUsers ? USERS : drawn)) as Focus;
  const size =
    wantedSize ?? (focus === "single" ? 1 : pick(random, [3, 3, 3, 3, 3, 5, 5, 1, 2, 4]));
  const faults = faultsOf(random, focus, size);
  return {
    name: focus,
    size,
    durationMs:
      focus === LONG
        ? 700_000 + random.below(400_000)
        : 8_000 + random.below(random.chance(0.2) ? 50_000 : 17_000),
    settings: settingsOf(random, focus),
    quality: qualityOf(random),
    mix: mixOf(random, focus),
    keys: 4 + random.below(12),
    clients: 2 + random.below(4),
    thinkMsMean: focus === LONG ? 5000 : pick(random, [15, 40, 100, 200]),
    watchers: 1 + random.below(4),
    watcherStallMsMax: focus === "compaction" || random.chance(0.4) ? 200 + random.below(4000) : 0,
    leaseSecondsMax: focus === LONG ? 800 : 2 + random.below(focus === "leases" ? 10 : 6),
    faults,
    syncMsMax: pick(random, [1, 4, 15]),
    archive: null,
  };
}

function settingsOf(random: SeededRandom, focus: Focus): SettingsLimits {
  const hasLongTimeouts = focus === "deadlines" || random.chance(0.35);
  return {
    electionTimeoutsMs: hasLongTimeouts
      ? [600, 1000, 1500, ELECTION_TIMEOUT_MS_MAX]
      : [500, 600, 1000],
    heartbeatIntervalsMs: hasLongTimeouts ? [100] : [50, 100, 100],
    hasLeaseReads: random.chance(0.15) || focus === "leaseReads",
    hasShortLogs: focus === "lagging" || focus === "compaction" || focus === USERS,
    mayLoseHistory: true,
    hasSmallQuotas: random.chance(0.3) || focus === "full",
    mayFillUp: random.chance(0.6),
  };
}

function qualityOf(random: SeededRandom): LinkQuality {
  return {
    delayMsMin: random.next() * 2,
    delayMsMean: pick(random, [0.5, 1, 5, 30]),
    loss: random.chance(0.3) ? random.next() * 0.2 : 0,
    duplication: random.chance(0.3) ? random.next() * 0.3 : 0,
    reordering: random.chance(0.4) ? random.next() * 0.3 : 0,
  };
}

function mixOf(random: SeededRandom, focus: Focus): RequestMix {
  const some = (weight: number, chance = 0.6) =>
    random.chance(chance) ? weight * random.next() : 0;
  const withLeases = ["leases", "deadlines", LONG].includes(focus) || random.chance(0.35);
  const lease = (weight: number) => (withLeases ? weight : 0);
  const withTtls = focus === "deadlines" || random.chance(0.45);
  const ttl = (weight: number) => (withTtls ? weight * (0.2 + random.next()) : 0);
  return {
    put: 4 + 4 * random.next(),
    get: focus === "leaseReads" ? 8 : 1 + 4 * random.next(),
    range: some(3),
    staleRange: some(2),
    pastRange: some(1.5, withTtls ? 0.9 : 0.6),
    delete: focus === "compaction" ? 3 : some(2),
    deleteRange: some(0.7),
    compareAndSwap: some(4),
    multiTxn: some(2),
    wideTxn: focus === "compaction" ? 0.7 : some(0.3, 0.2),
    pastTxn: some(1.5),
    compact: ["compaction", "maintenance"].includes(focus) ? 1 : some(focus === "full" ? 0 : 0.4),
    grant: lease(0.6),
    leasedPut: lease(2),
    revoke: lease(0.15),
    renew: lease(focus === "leases" ? 3 : 1.2),
    ttlPut: ttl(3),
    ttlTxn: ttl(1),
    refresh: ttl(1.5),
    deadlineGrant: ttl(withLeases ? 0.8 : 0.3),
  };
}

/** What a focus always has; the rest is drawn. */
const FOCUS_FAULTS: Readonly<Record<Focus, FaultPlan>> = {
  swarm: {},
  lagging: {
    isolateFollower: 5000,
    stallDisk: 4000,
    transfer: 4000,
    kill: 9000,
    crashSnapshot: 6000,
  },
  compaction: { isolateFollower: 8000, kill: 6000, power: 9000, crashSweep: 1200 },
  restarts: { kill: 1500, flicker: 1500, power: 2500, crashAt: 1500, powerAll: 9000 },
  pauses: { pauseLeader: 3000, pause: 5000, isolateLeader: 9000 },
  leaseReads: { isolateLeader: 3000, pauseLeader: 4000, drift: 2000, transfer: 6000 },
  leases: { pauseLeader: 3000, stallDisk: 5000, isolateLeader: 7000, transfer: 6000 },
  membership: { membership: 3000, replace: 9000, kill: 8000, transfer: 7000 },
  disks: { crashAt: 3000, diskError: 8000, stallDisk: 6000, diskFull: 15_000, rot: 30_000 },
  [USERS]: { isolateFollower: 4000, kill: 5000, power: 9000, transfer: 7000 },
  [LONG]: { transfer: 120_000, pauseLeader: 150_000, kill: 200_000, power: 300_000 },
  maintenance: { defragment: 1200, kill: 3000, crashAt: 2500, isolateFollower: 9000 },
  deadlines: { kill: 4000, cleanRestart: 5000, isolateLeader: 9000, transfer: 6000 },
  full: { kill: 8000, isolateFollower: 9000, transfer: 6000, fillMemory: 15_000, configure: 4000 },
  calm: { transfer: 15_000 },
  single: { kill: 4000, power: 3000, crashAt: 2500, pause: 6000 },
};

const SWARM_INTERVALS: Readonly<Record<(typeof FAULT_KINDS)[number], number>> = {
  kill: 6000,
  flicker: 5000,
  power: 6000,
  powerAll: 15_000,
  killAll: 15_000,
  crashAt: 5000,
  crashSweep: 4000,
  crashSnapshot: 6000,
  pause: 6000,
  pauseLeader: 7000,
  partition: 8000,
  isolateLeader: 8000,
  isolateFollower: 8000,
  oneWay: 8000,
  badLinks: 9000,
  slowLink: 9000,
  stallDisk: 7000,
  diskError: 12_000,
  diskFull: 20_000,
  drift: 5000,
  wallJump: 6000,
  transfer: 8000,
  cleanRestart: 8000,
  membership: 7000,
  replace: 15_000,
  rot: 40_000,
  defragment: 9000,
  fillMemory: 5000,
  configure: 1000,
};

function faultsOf(random: SeededRandom, focus: Focus, size: number): FaultPlan {
  const plan: FaultPlan = { ...FOCUS_FAULTS[focus] };
  const share =
    focus === "calm" || focus === LONG ? 0 : focus === "swarm" ? 0.25 + 0.2 * random.next() : 0.12;
  for (const kind of FAULT_KINDS) {
    const isOn = random.chance(share);
    const intervalMs = SWARM_INTERVALS[kind] * (0.4 + 1.6 * random.next());
    if (isOn) plan[kind] ??= intervalMs;
  }
  // One machine alone has nobody to be repaired from.
  if (size < 3) delete plan.rot;
  if (size === 1) delete plan.replace;
  return plan;
}

function pick<Item>(random: SeededRandom, items: readonly Item[]): Item {
  return items[random.below(items.length)]!;
}
