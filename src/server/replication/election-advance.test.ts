import { expect, mock, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { advanceFirstElection } from "./election-advance.ts";

/** Returns the ticks that member 1 skips if its only peer connects after `connectMs`. */
function skippedTicks({ connectMs = 0, leader = 0n, role = "follower", isStopped = false }) {
  const clock = new SimClock(0);
  const raft = { leader, role, configuration: { voters: [1n, 2n, 3n] }, tick: mock() };
  const isActive = (id) => id === 1n || (id === 2n && clock.monotonicMs() >= connectMs);
  advanceFirstElection({
    node: { memberId: 1n, raft },
    transport: { activeSinceMs: (id) => (isActive(id) ? 0 : Number.NaN) },
    clock,
    tickIntervalMs: 100,
    electionTimeoutTicks: 10,
    isStopped: () => isStopped,
  });
  clock.advance(10_000);
  expect(clock.pendingCount).toBe(0);
  return raft.tick.mock.calls.length;
}

test("a member that connects within five seconds skips all but two ticks", () => {
  expect([0, 5000, 5001].map((connectMs) => skippedTicks({ connectMs }))).toEqual([8, 8, 0]);
});

test("a member that has a leader, campaigns or has stopped skips nothing", () => {
  expect([{ leader: 2n }, { role: "candidate" }, { isStopped: true }].map(skippedTicks)).toEqual([
    0, 0, 0,
  ]);
});
