import { expect } from "bun:test";
import { testSeed } from "../../src/io/testing/test-seed.ts";
import { long } from "../support/marks.ts";
import { soakSharedStore } from "./shared-store.ts";

long.test(`programs that share a directory survive kills (CAIRN_SEED=${testSeed})`, async () => {
  expect((await soakSharedStore(12, testSeed)).increments).toBeGreaterThan(0);
});
