import { expect, test } from "bun:test";
import { SteppedClock } from "../../io/testing/stepped-clock.ts";
import { finish } from "./finish.ts";

const READY = { type: "Ready", status: "True" };
const CRASHING = { type: "Ready", status: "False" };
const PENDING = { type: "PodScheduled", status: "False", message: "no volume" };

test.each([
  ["was down before", "new", CRASHING, null, /^done after 0 s/],
  ["is pending before and after its replacement", "old", PENDING, PENDING, /^done after 1 s/],
  ["gets time to start after its replacement", "old", CRASHING, CRASHING, /^done after 3\d s/],
  [
    "was ready until its eviction",
    "old",
    READY,
    PENDING,
    /^timed out .*a-2 has no node.*no volume/,
  ],
])("the hook's outcome if the last pod %s", async (_, revision, before, after, expected) => {
  const clock = new SteppedClock(0);
  const podOf = (ordinal, hash, condition, ageMs = 60_000) => ({
    metadata: {
      name: `a-${ordinal}`,
      labels: { "controller-revision-hash": hash },
      creationTimestamp: new Date(clock.wallMs() - ageMs).toISOString(),
    },
    status: { conditions: [condition] },
  });
  const pods = [podOf(0, "new", READY), podOf(1, "new", READY), podOf(2, revision, before)];
  const replace = async () => {
    pods[2] = podOf(2, "new", after, 0);
    return true;
  };
  const kubernetes = {
    pods: async () => pods,
    get: async () => ({ metadata: {}, spec: { replicas: 3 }, status: { updateRevision: "new" } }),
    evict: replace,
    delete: replace,
  };
  const release = { name: "a", size: 3, certificates: [], hasVolumes: true };
  const hook = { release, kubernetes, clock, page: async () => "", log() {}, async ctl() {} };
  const outcome = finish(hook).then(
    () => `done after ${Math.floor(clock.monotonicMs() / 1000)} s`,
    (error) => error.message,
  );
  expect(await clock.advanceDuring(outcome, before === READY ? 60_000 : 500)).toMatch(expected);
});
