import { expect, test } from "bun:test";
import { failoverRiskOf, outageOf } from "./outage.ts";

const HEALTHY = {
  clusterId: "c",
  memberId: "1",
  name: "m1",
  hasLeader: true,
  isLearner: false,
  voters: 3,
  connectedVoters: 3,
  alarms: [],
  isMemoryFull: false,
  isDiskStalled: false,
  user: null,
  isRoot: true,
  otherMembers: [],
};

test("a follower that only reaches its leader reports no outage", () => {
  expect(outageOf({ ...HEALTHY, voters: 5, connectedVoters: 2 })).toBeNull();
});

test.each([
  [{ hasLeader: false, connectedVoters: 1, alarms: ["NOSPACE"] }, /as seen from m1.*lost quorum/],
  [{ hasLeader: false, connectedVoters: 1, witness: { holder: "b2" } }, /waiting for member b2/],
  [
    { hasLeader: false, connectedVoters: 1, witness: { holder: "b2", holderName: "m2" } },
    /waiting for m2/,
  ],
  [{ hasLeader: false, connectedVoters: 2 }, /m1 has no leader/],
  [{ isCutOff: true, connectedVoters: 1 }, /m1 cannot reach the leader/],
  [{ alarms: ["NOSPACE", "CORRUPT"] }, /corruption/],
  [{ isDiskStalled: true }, /disk of m1 is stalled/],
  [{ isMemoryFull: true }, /memory limit/],
  [{ isLearner: true }, /learner/],
  [{ isCatchingUp: true }, /m1 is starting/],
  [{ hasLeader: false, voters: 0, connectedVoters: 0 }, /m1 has not joined/],
])("the most severe consequence of %j comes first", (state, expected) => {
  expect(outageOf({ ...HEALTHY, ...state })?.consequence).toMatch(expected);
});

test("a lost quorum names the other members and the recovery", () => {
  const otherMembers = [{ name: "m3" }, { name: "m2" }];
  const { cause } = outageOf({ ...HEALTHY, hasLeader: false, connectedVoters: 1, otherMembers });
  expect(cause).toMatch(/are m2, m3\).*recover-quorum/);
});

test.each([
  ["failed", /nor the witness.*Fix the witness.*lose its writes\.$/],
  ["waiting", /has not taken over.*put it back.*lose its writes\.$/],
  ["ready", /is taking over.*a few seconds.*other voter\.$/],
  ["held", /is taking over/],
  ["inactive", /lost quorum.*recover-quorum/],
])("a lost quorum with a witness that is %s names its own remedy", (state, expected) => {
  const alone = { hasLeader: false, voters: 2, connectedVoters: 1, witness: { state } };
  const { consequence, cause } = outageOf({ ...HEALTHY, ...alone });
  expect(`${consequence} ${cause}`).toMatch(expected);
});

test.each([
  [{ alarms: ["NOSPACE"] }, true],
  [{ isDiskFull: true }, true],
  [{ isLearner: true }, undefined],
])("%j allows deletions: %p", (state, expected) => {
  expect(outageOf({ ...HEALTHY, ...state }).allowsDeletions).toBe(expected);
});

test.each([
  [undefined, /^null$/],
  [{ state: "ready" }, /^null$/],
  [{ state: "inactive" }, /^null$/],
  [{ state: "waiting" }, /^The witness is not ready/],
  [{ state: "held", holder: "b2" }, /^Only member b2 .*holds the witness\.$/],
  [{ state: "failed", holder: "b2", holderName: "m2" }, /^Only m2 .*would not succeed/],
])("the risk of the witness %j is %p", (witness, expected) => {
  expect(`${failoverRiskOf({ ...HEALTHY, witness })}`).toMatch(expected);
});
