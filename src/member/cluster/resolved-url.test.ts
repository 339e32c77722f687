import { expect, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { timeUntilSettled } from "../../io/testing/settle.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { newClusterProblem } from "./initial-cluster.ts";
import { retryingLookup } from "./resolved-url.ts";

/** Compares a member's URLs while the name server fails the first `failures` lookups. */
async function compare(own, advertised, failures) {
  const clock = new SimClock();
  const logger = new RecordingLogger();
  const lookup = retryingLookup(clock, logger, async (host) => {
    if (host === "pod" && failures-- > 0) throw new Error("i/o timeout");
    return "10.0.0.1";
  });
  const result = newClusterProblem("m", new Map([["m", own]]), advertised, lookup);
  const tookMs = await timeUntilSettled(clock, result);
  return { tookMs, error: (await result)?.message, warnings: logger.messages() };
}

const NAMED = "http://pod:2380";
const ADDRESS = "http://10.0.0.1:2380";

test("a host name that DNS learns late still matches its address", async () => {
  expect(await compare([NAMED], [ADDRESS], 2)).toEqual({
    tookMs: 2000,
    error: undefined,
    warnings: ["failed to resolve URL Host", "failed to resolve URL Host"],
  });
});

test("a lookup that fails for 30 seconds is reported with its cause", async () => {
  const { tookMs, error } = await compare([NAMED], [ADDRESS], Infinity);
  expect(tookMs).toBe(30_000);
  expect(error).toEndWith(`(failed to resolve "${NAMED}" (lookup pod: i/o timeout))`);
});

test("lookups that cannot change the result are not waited for", async () => {
  expect((await compare([NAMED], [ADDRESS, "http://10.0.0.1:1"], Infinity)).tookMs).toBe(0);
  const both = await compare([NAMED, "http://other:2380"], [ADDRESS, NAMED], Infinity);
  expect(both).toEqual({ tookMs: 0, error: undefined, warnings: [] });
});
