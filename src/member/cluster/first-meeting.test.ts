import { expect, test } from "bun:test";
import { pause } from "../../io/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { timeUntilSettled } from "../../io/testing/settle.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import type { PeerPage } from "../../peer/index.ts";
import { makeConfig, noGivenFlags } from "../settings/index.ts";
import { meetingOf, meetOthers } from "./first-meeting.ts";

const DOWN = { error: "connection refused" };
const SILENT = { error: "i/o timeout", delayMs: 10_000 };
const page = (clientUrls: string): PeerPage => ({
  status: 200,
  headers: new Map([["x-etcd-cluster-id", "1"]]),
  body: `[{"id":7,"name":"me","peerURLs":["http://me"]${clientUrls}}]`,
});
const NEW = page("");
const KNOWN = page(',"clientURLs":["http://me:2379"]');

/** Takes the responses of each other member, of which the last repeats. Returns the time taken. */
function meet(...responses) {
  const clock = new SimClock();
  const meeting = meetOthers({
    self: 7n,
    others: responses.map((_, i) => [`${i}`]),
    fetch: async (url) => {
      const response = responses[url].length > 1 ? responses[url].shift() : responses[url][0];
      await pause(clock, response.delayMs ?? 0);
      return response;
    },
    clock,
    logger: new RecordingLogger(),
  });
  return timeUntilSettled(clock, meeting);
}

test("a new member takes part when a majority has met", async () => {
  expect(await meet()).toBe(0);
  expect(await meet([DOWN], [NEW])).toBe(0);
  expect(await meet([DOWN], [DOWN, NEW])).toBe(50);
  expect(await meet([DOWN], [NEW], [DOWN, NEW], [DOWN])).toBe(50);
  await expect(meet([DOWN], [NEW], [DOWN], [DOWN])).rejects.toThrow("never settles");
});

test("a silent member gets only a grace period once a quorum has responded", async () => {
  expect(await meet([SILENT], [NEW])).toBe(1000);
  expect(await meet([SILENT], [DOWN, DOWN, NEW])).toBe(1150);
  expect(await meet([SILENT], [NEW], [{ ...NEW, delayMs: 8000 }], [DOWN])).toBe(9000);
  expect(await meet([SILENT], [SILENT, NEW])).toBe(10_050);
});

test("a member that one of the others knows from before does not take part", async () => {
  const words = "member 7 has already been bootstrapped";
  await expect(meet([NEW], [KNOWN])).rejects.toThrow(words);
  await expect(meet([DOWN, KNOWN], [DOWN])).rejects.toThrow(words);
  await expect(meet([NEW], [{ ...KNOWN, delayMs: 900 }])).rejects.toThrow(words);
  await expect(meet([DOWN], [{ ...KNOWN, delayMs: 9000 }])).rejects.toThrow(words);
});

/** Starts a member whose flags list the peers a and b. Returns the time taken, and the hosts that it has asked. */
async function meetStored(storedHosts, responses, appliedIndex = 3) {
  const clock = new SimClock();
  const list = "me=http://me:1,a=http://a:1,b=http://b:1";
  const peers = storedHosts.map((host) => ({ id: 8n, peerUrls: [`http://${host}:1`] }));
  const state = {
    stateMachine: { appliedIndex: () => appliedIndex },
    node: { commit: () => 3 },
    membership: { members: () => [{ id: 7n }, ...peers] },
  };
  const config = { ...makeConfig(noGivenFlags()).config, name: "me", "initial-cluster": list };
  const asked = [];
  const fetch = async (url) => {
    const { hostname } = new URL(url);
    asked.push(hostname);
    await pause(clock, responses[hostname]?.delayMs ?? 0);
    return responses[hostname] ?? DOWN;
  };
  const meeting = meetingOf(config, { memberId: 7n, state }, new RecordingLogger());
  return [await timeUntilSettled(clock, meetOthers({ ...meeting, clock, fetch })), ...asked];
}

test("a restored member waits only for its stored peers, and asks the others once", async () => {
  expect(await meetStored([], {})).toEqual([0, "a", "b"]);
  expect(await meetStored([], { a: SILENT })).toEqual([1000, "a", "b"]);
  expect(await meetStored(["c"], { c: NEW })).toEqual([0, "c", "a", "b"]);
  await expect(meetStored(["c"], { a: NEW })).rejects.toThrow("never settles");
  await expect(meetStored([], {}, 0)).rejects.toThrow("never settles");
  await expect(meetStored([], { b: { ...KNOWN, delayMs: 900 } })).rejects.toThrow(
    "runs at http://b:1",
  );
});

test("only a restored member is told how to keep its restore", async () => {
  await expect(meetStored(["a", "b"], { a: KNOWN })).rejects.toThrow("To keep this restored data");
  await expect(meetStored(["a", "b"], { a: KNOWN }, 0)).rejects.toThrow("log is missing");
});
