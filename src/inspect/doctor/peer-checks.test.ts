import { expect, test } from "bun:test";
import { peers } from "./peer-checks.ts";

const LINK = { memberId: 1n, isConnected: true, probeProblem: null, failures: 0 };
const TIMEOUT = { memberId: "1", error: "i/o timeout", cause: "timeout" };
const MOVED = {
  ...TIMEOUT,
  moved: { registeredUrls: ["http://a:1"], advertisedUrls: ["http://b:1"] },
};

/** Takes the reports of the followers m2 and m3. */
function findingsOf(...reports) {
  const members = [{ links: [] }, ...reports].map((report, at) => ({
    id: BigInt(at + 1),
    name: `m${at + 1}`,
    endpoint: `http://m${at + 1}:2379`,
    problem: null,
    report: { leader: 1n, appliedIndex: 9, links: [LINK], ...report },
  }));
  return peers.look({ members });
}

test("a link that works one way is a risk, and its direction is named", () => {
  const links = [{ ...LINK, probeProblem: TIMEOUT, isReversed: true }];
  const what = expect.stringMatching(
    /^m3 cannot open new connections to m1: .* only because m1 can connect/,
  );
  expect(findingsOf({}, { links })).toMatchObject([{ severity: "risk", what }]);
});

test("a member that missed an update needs another leader, and a wrong URL needs an update", () => {
  const behind = { appliedIndex: 5, links: [], peerProblems: [MOVED] };
  const [{ what, remedy }] = findingsOf({}, behind);
  expect(what).toStartWith(
    "m3 missed the change of the peer URL of m1 from http://a:1 to http://b:1",
  );
  expect(remedy).toContain("cairn ctl move-leader 2");
  const [wrong] = findingsOf({ links: [{ ...LINK, probeProblem: MOVED }] }, behind);
  expect(wrong.remedy).toContain("cairn ctl member update 1");
});

test("broken connections rank below a starved member only if it is an end of each", () => {
  const broken = { links: [{ ...LINK, failures: 5, failure: "connection closed" }] };
  const starved = { tickDelayMs: 450 };
  const isSymptom = (...reports) => findingsOf(...reports).map((each) => !!each.isSymptom);
  expect(isSymptom({}, { ...broken, ...starved })).toEqual([true]);
  expect(isSymptom(starved, { links: [{ ...broken.links[0], memberId: 2n }] })).toEqual([true]);
  expect(isSymptom({}, broken)).toEqual([false]);
  expect(isSymptom({}, { ...broken, tickDelayMs: 60 })).toEqual([false]);
  expect(isSymptom(starved, broken)).toEqual([false]);
  expect(isSymptom(broken, { ...broken, ...starved })).toEqual([false]);
});

test("a crash loop and a harmful link do not rank below a starved member", () => {
  const links = [{ ...LINK, memberId: 2n, failures: 5, failure: "connection closed" }];
  const starved = { links, tickDelayMs: 450, uptimeSeconds: 100 };
  const [restarts] = findingsOf({ uptimeSeconds: 1 }, starved);
  const [harmful] = findingsOf({ failsWrites: true }, starved);
  expect(restarts.what).toStartWith("m2 seems to keep restarting");
  expect(harmful.severity).toBe("fault");
  expect([restarts, harmful].filter(({ isSymptom }) => isSymptom)).toEqual([]);
});
