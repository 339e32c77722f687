/** Draws the kind of a run from its seed. Each run enables only some faults, so that those occur often. */
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import type { Deployment } from "./instance.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "./stage.ts";

export const MODES = ["synced", "backup", "cluster"] as const;
export type Mode = (typeof MODES)[number];

const COMMON_ACTIONS = ["restart", "stop", "copy", "idle", "empty"] as const;
const SINGLE_ACTIONS = [
  "lose disk",
  "deploy",
  "clone",
  "old disk",
  "roll back",
  "promote",
] as const;
const CLUSTER_ACTIONS = ["stop all", "lose all disks", "change leader"] as const;
export type Action = (
  | typeof COMMON_ACTIONS
  | typeof SINGLE_ACTIONS
  | typeof CLUSTER_ACTIONS
)[number];

const FAULTS = ["outage", "late", "pause", "clock", "blip"] as const;
export type Fault = (typeof FAULTS)[number];

export interface Profile {
  readonly mode: Mode;
  readonly production: Deployment;
  /** What the operator does, in this order. */
  readonly actions: readonly Action[];
  readonly faults: readonly Fault[];
  /** Whether production has data before it gets an archive. */
  readonly isArchivedLater: boolean;
  readonly isInMemory: boolean;
  readonly latencyMs: number;
  readonly thinkMs: number;
}

export function profileOf(random: SeededRandom, focus?: Mode): Profile {
  const drawn = random.pick(["synced", "synced", "synced", "backup", "backup", "cluster"] as const);
  const mode = focus ?? drawn;
  const isQuiet = random.chance(0.05);
  const own = mode === "cluster" ? CLUSTER_ACTIONS : SINGLE_ACTIONS;
  const possible = [...COMMON_ACTIONS, ...own, ...own];
  const enabled = Array.from({ length: 3 }, () => random.pick(possible));
  const count = isQuiet ? 0 : 2 + random.below(mode === "cluster" ? 2 : 3);
  const isArchivedLater = mode !== "cluster" && !isQuiet && random.chance(0.1);
  const actions = Array.from({ length: count }, () => random.pick(enabled));
  const needsDisk =
    mode === "cluster" ||
    isArchivedLater ||
    actions.some((action) => ["empty", "clone", "old disk"].includes(action));
  const profile: Profile = {
    mode,
    production: {
      memberNames: mode === "cluster" ? ["m1", "m2", "m3"] : ["m1"],
      clusterToken: "token",
      isSynced: mode === "synced",
      intervalMs: random.pick([300, 1000]),
      retentionMs: random.pick([0, 20_000, 10 * MINUTE_MS, HOUR_MS, 2 * DAY_MS]),
      objectsPerMerge: random.pick([3, 4, 8]),
    },
    actions,
    faults: isQuiet ? [] : FAULTS.filter(() => random.chance(0.35)),
    isArchivedLater,
    isInMemory: !needsDisk && random.chance(0.2),
    latencyMs: random.pick([5, 20, 50]),
    thinkMs: random.pick([400, 800, 2000]),
  };
  // Only a member at a fixed address can have peers. A directory of `open` never takes its archive over, as these
  // deployments do, so `open` is drawn only for a bucket, whose writes are always synced.
  const opened =
    profile.isInMemory && mode === "synced" ? ["opened", "opened"] : ["started", "private"];
  const kinds = mode === "cluster" ? ["started"] : ["started", "private", ...opened];
  const embedding = random.chance(profile.isInMemory ? 0.6 : 0.25) ? random.pick(kinds) : undefined;
  return { ...profile, production: { ...profile.production, embedding } };
}
