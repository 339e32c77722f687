import { describe, test } from "bun:test";
import { isTried, testShare } from "../../src/io/testing/test-seed.ts";
import { cairnExists } from "./cairn-command.ts";
import { TEST_MS } from "./limits.ts";
import { describeWithReference } from "./reference.ts";

/** Whether tests that take seconds run: on CI, and with `CAIRN_SHARE=1`. `npm test` reports them as skipped. */
export const hasLongTests = testShare === 1;

/** A test that takes seconds. */
export function longTest(name: string, run: () => Promise<unknown>, timeoutMs = TEST_MS): void {
  test.skipIf(!hasLongTests)(name, run, timeoutMs);
}

/** A long test that runs at the same time as adjacent concurrent tests. It must not block the event loop. */
export function concurrentLongTest(
  name: string,
  run: () => Promise<unknown>,
  timeoutMs = TEST_MS,
): void {
  test.concurrent.skipIf(!hasLongTests)(name, run, timeoutMs);
}

/** A group of tests that take seconds. Its hooks run only with it. */
export function describeLong(name: string, body: () => void): void {
  describe.skipIf(!hasLongTests || !cairnExists())(name, body);
}

/** A group of tests that take seconds and compare with the real programs. */
export function describeLongWithReference(name: string, body: () => void): void {
  if (hasLongTests) describeWithReference(name, body);
  else describe.skip(name, body);
}

/** Returns whether this run tries a case that has a name. `npm test` tries an eighth of them, chosen by `CAIRN_SEED`. */
export function isChosen(name: string): boolean {
  return isTried(Bun.hash.crc32(name));
}
