import { expect, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { checkEtcdStopped } from "./running-etcd.ts";

const ERRORS = { stopped: "dial: connection refused", unknown: "connection closed" };

function respond(state, path) {
  if (state in ERRORS) return { error: ERRORS[state] };
  const headers = new Map([["x-etcd-cluster-id", state === "other cluster" ? "2" : "1"]]);
  const version = { etcdserver: "3.6.4", cairn: state === "cairn" ? "0.3.0" : undefined };
  return { status: 200, headers, body: JSON.stringify(path === "/members" ? [] : version) };
}

/** Each round has the states of the other members; the last one repeats. Returns the retries. */
async function check(...rounds) {
  const members = ["self", ...rounds[0]].map((state, at) => ({
    id: BigInt(at + 1),
    peerUrls: [String(at - 1)],
    isLearner: state === "learner",
  }));
  let retries = 0;
  await checkEtcdStopped(
    { clusterId: 1n, memberId: 1n, members },
    {
      fetch: async (url, path) => respond((rounds[retries] ?? rounds.at(-1))[url], path),
      pause: async () => void retries++,
      logger: new RecordingLogger(),
    },
  );
  return retries;
}

test.each([
  [[]],
  [["stopped", "stopped"]],
  [["stopped", "unknown"]],
  [["other cluster", "other cluster"]],
  [["stopped", "stopped", "learner"]],
  [["cairn", "etcd"]],
  [["cairn", "cairn", "etcd", "etcd"]],
])("a member converts its directory at once if the others are %j", async (states) => {
  expect(await check(states)).toBe(0);
});

test.each([
  [["etcd"]],
  [["etcd", "etcd"]],
  [["stopped", "etcd"]],
  [["cairn", "etcd", "etcd", "etcd"]],
])("a member rejects the conversion if the others are %j", async (states) => {
  await expect(check(states)).rejects.toThrow("still runs etcd 3.6.4");
});

test("a member retries for a limited time while a quorum may be running", async () => {
  const unknown = ["unknown", "unknown"];
  await expect(check(unknown, unknown, ["unknown", "etcd"])).rejects.toThrow("still runs etcd");
  expect(await check(["unknown"], ["stopped"])).toBe(1);
  expect(await check(unknown)).toBe(29);
});
