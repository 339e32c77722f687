import { expect, test } from "bun:test";
import { pause } from "../../io/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { timeUntilSettled } from "../../io/testing/settle.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import type { PeerPage } from "../../peer/index.ts";
import { meetOthers } from "./first-meeting.ts";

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
