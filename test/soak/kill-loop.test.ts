import { expect, test } from "bun:test";
import { runs, testSeed } from "../../src/io/testing/test-seed.ts";
import { TEST_MS } from "../support/limits.ts";
import { killLoop } from "./kill-loop.ts";

const rounds = Number(process.env.CAIRN_KILL_ROUNDS ?? runs(8));

test(
  `${rounds} rounds of load and kill -9 lose nothing (CAIRN_SEED=${testSeed})`,
  async () => {
    const result = await killLoop({ rounds, seed: testSeed, kind: "cairn", writers: 8 });
    expect(result.acknowledged).toBeGreaterThan(rounds);
  },
  TEST_MS + rounds * 5000,
);
