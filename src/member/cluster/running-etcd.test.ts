import { expect, test } from "bun:test";
import { pause } from "../../io/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { timeUntilSettled } from "../../io/testing/settle.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { checkEtcdStopped } from "./running-etcd.ts";

const ERRORS = { stopped: "dial: connection refused", unknown: "connection closed" };

function respond(state, path) {
  if (state in ERRORS) return { error: ERRORS[state] };
  if (state === "no version" && path === "/version") return { error: "i/o timeout" };
  const headers = new Map([["x-etcd-cluster-id", state === "other cluster" ? "2" : "1"]]);
  const version = { etcdserver: "3.6.4", cairn: state === "cairn" ? "0.3.0" : undefined };
  return { status: 200, headers, body: JSON.stringify(path === "/members" ? [] : version) };
}

/**
 * Each round has the states of the other members for one second; the last one repeats. Returns the
 * seconds that the check took.
 */
async function check(...rounds) {
  const members = ["self", ...rounds[0]].map((state, at) => ({
    id: BigInt(at + 1),
    peerUrls: [String(at - 1)],
    isLearner: state === "learner",
  }));
  const clock = new SimClock(0);
  const fetch = async (url, path, timeoutMs) => {
    const state = (rounds[clock.monotonicMs() / 1000] ?? rounds.at(-1))[url];
    const delayMs = { "slow etcd": 9000, silent: Infinity }[state] ?? 0;
    await pause(clock, Math.min(delayMs, timeoutMs));
    return delayMs > timeoutMs ? { error: "i/o timeout" } : respond(state, path);
  };
  const probe = { fetch, timeoutMs: 10_000, clock, logger: new RecordingLogger() };
  const checked = checkEtcdStopped({ clusterId: 1n, memberId: 1n, members }, probe);
  return (await timeUntilSettled(clock, checked)) / 1000;
}

test.each([
  [[]],
  [["stopped", "stopped"]],
  [["stopped", "unknown"]],
  [["other cluster", "other cluster"]],
  [["stopped", "stopped", "learner"]],
  [["cairn", "etcd"]],
  [["cairn", "silent"]],
  [["cairn", "cairn", "etcd", "etcd"]],
])("a member converts its directory at once if the others are %j", async (states) => {
  expect(await check(states)).toBe(0);
});

test.each([
  [["etcd"]],
  [["etcd", "etcd"]],
  [["stopped", "etcd"]],
  [["stopped", "slow etcd"]],
  [["cairn", "etcd", "etcd", "etcd"]],
])("a member rejects the conversion if the others are %j", async (states) => {
  await expect(check(states)).rejects.toThrow("still runs etcd 3.6.4");
});

test("a member retries for a limited time while a quorum may be running", async () => {
  const unknown = ["unknown", "unknown"];
  await expect(check(unknown, unknown, ["unknown", "etcd"])).rejects.toThrow("still runs etcd");
  expect(await check(["unknown"], ["stopped"])).toBe(1);
  expect(await check(unknown)).toBe(30);
  expect(await check(["silent", "silent"])).toBe(32);
});

test("a member that is running but does not return its version is not taken for stopped", async () => {
  await expect(check(["stopped", "no version"])).rejects.toThrow(
    "cannot check whether a running member still runs etcd: i/o timeout",
  );
});
