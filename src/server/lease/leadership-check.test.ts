import { expect, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { FakeNode } from "../testing/fake-node.ts";
import { LeadershipCheck } from "./leadership-check.ts";

test.each([
  [1000, 5000],
  [5000, 1000],
])("a confirmation lasts half of the shorter election timeout of %i and %i ms", (ownMs, peerMs) => {
  const clock = new SimClock();
  const node = new FakeNode();
  node.become(1, 1n);
  const check = new LeadershipCheck({
    node,
    clock,
    reads: { isLeadershipKnown: () => false, isFenced: () => false, confirm: (done) => done(null) },
    transport: { shortestElectionTimeoutMs: () => peerMs },
    electionTimeoutMs: ownMs,
  });
  check.confirm(() => {});
  clock.advance(500);
  expect(check.isConfirmed()).toBe(true);
  clock.advance(1);
  expect(check.isConfirmed()).toBe(false);
});
