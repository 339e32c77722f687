import { expect } from "bun:test";
import { testSeed } from "../../src/io/testing/test-seed.ts";
import { longTest } from "../support/long-test.ts";
import { soakSharedStore } from "./shared-store.ts";

longTest(`programs that share a directory survive kills (CAIRN_SEED=${testSeed})`, async () => {
  expect((await soakSharedStore(12, testSeed)).increments).toBeGreaterThan(0);
});
