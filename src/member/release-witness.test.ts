import { expect, mock, test } from "bun:test";
import { awaitWitnessRelease } from "./release-witness.ts";

/** Returns when a stop continues, and whether it has warned. Each timer advances the clock at once. */
async function stop({ releasedMs = Infinity, removedMs = 0, connectedMs = 0, hasWitness = true }) {
  let [nowMs, hasWarned] = [0, false];
  const clock = {
    monotonicMs: () => nowMs,
    setTimer(delayMs, callback) {
      nowMs += delayMs;
      queueMicrotask(callback);
      return { cancel() {} };
    },
  };
  const transport = { activeSinceMs: (id) => (id === 2n && nowMs >= connectedMs ? 0 : Number.NaN) };
  const logger = { info() {}, warn: () => (hasWarned = true) };
  const witness = {
    stopClaiming: mock(),
    mayBeHolder: () => nowMs < releasedMs,
    isRemovingMarks: () => nowMs < removedMs,
  };
  const member = {
    memberId: 1n,
    edge: { witness: hasWitness ? witness : null },
    node: { raft: { configuration: { voters: [1n, 2n] } } },
    options: { clock, transport, logger, electionTimeoutMs: 1000 },
  };
  const released = awaitWitnessRelease(member, 14_000);
  expect(witness.stopClaiming).toHaveBeenCalledTimes(hasWitness ? 1 : 0);
  await released;
  return [nowMs, hasWarned];
}

test.each([
  ["there is no witness", { hasWitness: false }, [0, false]],
  ["either voter can continue", { releasedMs: 0 }, [0, false]],
  ["the peer starts and catches up", { connectedMs: 4000, releasedMs: 9000 }, [9000, false]],
  ["a removed peer still has its mark", { releasedMs: 0, removedMs: 600 }, [600, false]],
  ["that mark cannot be deleted", { releasedMs: 0, removedMs: Infinity }, [5000, false]],
  ["the peer never catches up", {}, [14_000, true]],
  ["the peer is down", { connectedMs: Infinity }, [5000, true]],
])("a planned stop when %s", async (_, situation, expected) => {
  expect(await stop(situation)).toEqual(expected);
});
