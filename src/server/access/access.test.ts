import { expect, test } from "bun:test";
import { errTimeout } from "../../api/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { Access } from "./access.ts";
import { SimpleTokens } from "./simple-tokens.ts";

test.each([
  [null, 1],
  [errTimeout, 0],
])("a token from the future waits only until the member has caught up (%#)", (error, count) => {
  const clock = new SimClock();
  const tokens = new SimpleTokens({ clock, ttlMs: 300_000, appliedIndex: () => 10 });
  const reads = [];
  const access = new Access({ tokens, catchUp: (done) => reads.push(done) });
  let decided = 0;
  access.whenDecided({ token: "letters.200" }, () => decided++);
  expect(decided).toBe(0);
  reads[0](error);
  expect(decided).toBe(count);
  clock.advance(8000);
  expect(decided).toBe(1);
});
