import { expect } from "bun:test";
import { forEachSeed, runs } from "../../../src/io/testing/test-seed.ts";
import { long } from "../../support/marks.ts";
import { LeaderKills } from "./leader-kills.ts";

const { test } = long;

const SEEDS = Number(process.env.CAIRN_SIM_SEEDS ?? runs(4));
const sizeOf = (seed: number): number => (seed % 4 === 0 ? 5 : 3);

test("no write through a follower fails when leaders crash, and counters are exact", () => {
  forEachSeed(SEEDS, (seed) => {
    const run = new LeaderKills(seed, sizeOf(seed));
    for (let count = 0; count < 5; count++) run.hitLeader();
    run.finish();
    expect(run.totals.writes).toBeGreaterThan(0);
    expect(run.totals.retries).toBeGreaterThan(0);
    expect(run.totals.unknown).toBe(0);
  });
});
