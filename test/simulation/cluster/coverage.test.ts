// A new flag or log command fails these tests until the simulations use it.
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { FLAG_GROUPS } from "../../../src/member/settings/index.ts";
import { ENTRY_COMMAND } from "../../../src/raft/index.ts";
import { CommandKind, kindOf } from "../../../src/state/machine/index.ts";
import { StateMachine } from "../../../src/state/machine/state-machine.ts";
import { NO_TIMEOUT } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { expectNoViolation } from "../archive/stage-run.ts";
import { runLifecycleSeed } from "../lifecycle/run.ts";
import { FLAG_DRAWS, RandomSettings } from "../members/random-settings.ts";
import { CHOSEN_FLAGS, IRRELEVANT_FLAGS } from "../members/undrawn-flags.ts";
import { profileOf } from "./sim-profile.ts";
import { runSeed } from "./sim-run.ts";

const SEEDS_MAX = 2000;
const RUNS_MAX = 40;

test("every flag is drawn, chosen by a simulation, or irrelevant for a stated reason", () => {
  const flags = FLAG_GROUPS.flatMap((group) => group.flags)
    .filter(({ support }) => support === "yes")
    .map(({ name }) => name);
  const listed = [
    ...Object.keys(FLAG_DRAWS),
    ...Object.keys(CHOSEN_FLAGS),
    ...Object.values(IRRELEVANT_FLAGS).flatMap((names) => names.trim().split(/\s+/)),
  ];
  expect(listed.toSorted()).toEqual(flags.toSorted());
  for (const [flag, file] of Object.entries(CHOSEN_FLAGS)) {
    expect(readFileSync(join(import.meta.dir, "..", file), "utf8")).toContain(`"${flag}":`);
  }
});

test("every drawn flag takes several values, and members of one cluster differ in it", () => {
  const [seen, differing] = [new Set(), new Set()];
  const isDone = () => seen.size === 2 && differing.size === Object.keys(FLAG_DRAWS).length - 1;
  for (let seed = 1; seed <= SEEDS_MAX && !isDone(); seed++) {
    const settings = new RandomSettings(new SeededRandom(seed), profileOf(seed).settings);
    const [one, other] = ["m1", "m2"].map((name) => settings.next(name).flags);
    for (const flag of Object.keys(FLAG_DRAWS)) {
      if (one[flag] !== other[flag]) differing.add(flag);
    }
    seen.add(one["linearizable-read-mode"]);
  }
  const equal = Object.keys(FLAG_DRAWS).filter((flag) => !differing.has(flag));
  expect([equal, seen.size]).toEqual([["linearizable-read-mode"], 2]);
});

const { deadlineGrant, deadlineUpdate, expiringWrite, clockStep, restore, raiseRevision } =
  CommandKind;

function isAuth(kind) {
  return kind >= CommandKind.authEnable && kind <= CommandKind.authRoleRevokePermission;
}

/** Returns whether a run of the main simulation is likely to apply a command. This only saves time. */
function isPromising({ name, faults, mix, size, settings, durationMs }, kind) {
  if (durationMs > 60_000) return false;
  if (isAuth(kind)) return name === "users";
  if (kind === clockStep) return size === 1 && "wallJump" in faults;
  if (kind === CommandKind.alarm) return settings.hasSmallQuotas;
  return "configure" in faults && mix.ttlPut > 0;
}

long.test(
  "random simulations apply every kind of log command",
  async () => {
    const missing = new Map(Object.entries(CommandKind).map(([name, kind]) => [kind, name]));
    // Only the logs of earlier releases have these, which the fixtures and the unit tests replay.
    for (const kind of [deadlineGrant, deadlineUpdate, expiringWrite]) missing.delete(kind);
    const { apply, restoreAt } = StateMachine.prototype;
    StateMachine.prototype.apply = function (entry, ...rest) {
      if (entry.kind === ENTRY_COMMAND) missing.delete(kindOf(entry.data));
      return apply.call(this, entry, ...rest);
    };
    StateMachine.prototype.restoreAt = function (entry) {
      const request = restoreAt.call(this, entry);
      if (request !== null) missing.delete(restore);
      return request;
    };
    try {
      const ofLifecycle = [restore, raiseRevision, CommandKind.clusterSizeSet];
      for (let at = 0; at < RUNS_MAX && ofLifecycle.some((kind) => missing.has(kind)); at++) {
        expectNoViolation(runLifecycleSeed({ seed: testSeed + at, focus: "volumes-recovery" }));
      }
      let runCount = 0;
      for (let seed = testSeed; seed < testSeed + SEEDS_MAX && runCount < RUNS_MAX; seed++) {
        const profile = profileOf(seed);
        if (![...missing.keys()].some((kind) => isPromising(profile, kind))) continue;
        runCount++;
        expect([seed, runSeed({ seed }).violations]).toEqual([seed, []]);
      }
    } finally {
      Object.assign(StateMachine.prototype, { apply, restoreAt });
    }
    expect([...missing.values()]).toEqual([]);
  },
  NO_TIMEOUT,
);
