// Tests which events start, delay and end the campaign of member 1.
import { describe, expect, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { ENTRY_MEMBERSHIP } from "./entry.ts";
import { TestMember } from "./testing/test-member.ts";
import {
  append,
  heartbeat,
  heartbeatResponse,
  ofKind,
  preVote,
  preVoteResponse,
  vote,
  voteResponse,
} from "./testing/test-messages.ts";

const kinds = (member) => member.settle().map(({ kind, to }) => `${kind} ${to}`);

function after(options, ...steps) {
  const member = new TestMember({ id: 1, terms: [1], ...options });
  for (const step of steps) {
    member.settle();
    if (typeof step === "number") member.tick(step);
    else if (typeof step === "function") step(member.raft);
    else member.raft.step(step);
  }
  return member;
}

const startCampaign = (raft) => raft.campaign();
const suspend = (isSuspended) => (raft) => raft.suspendCampaigns(isSuspended);
const leaderDown =
  (...connected) =>
  (raft) =>
    raft.reportDown(2n, connected);
const FOLLOW = heartbeat({ from: 2, term: 1 });
const PRE_VOTE = preVoteResponse({ from: 3, term: 2, granted: true });
const votes = (from, granted = true) => voteResponse({ from, term: 2, granted });
const UP_TO_DATE = { from: 3, lastIndex: 9, lastTerm: 1 };
const NO_PRE_VOTE = { preVote: false };
const FIVE = { voters: [1, 2, 3, 4, 5] };

test.each([
  ["a pre-vote is no vote", "candidate", NO_PRE_VOTE, [startCampaign, { ...PRE_VOTE, term: 3 }]],
  ["a vote is no pre-vote", "pre-candidate", {}, [startCampaign, { ...votes(3), term: 1 }]],
  [
    "a majority rejects the pre-vote",
    "follower",
    {},
    [startCampaign, ...[2, 3].map((from) => preVoteResponse({ from, term: 1, granted: false }))],
  ],
  [
    "only the first response counts",
    "candidate",
    NO_PRE_VOTE,
    [startCampaign, votes(2, false), votes(2)],
  ],
  ["a late vote still counts", "leader", {}, [startCampaign, PRE_VOTE, 20, votes(2)]],
  [
    "a late rejection is no vote",
    "pre-candidate",
    {},
    [startCampaign, PRE_VOTE, 10, votes(2, false)],
  ],
  ["an election has its own timeout", "candidate", {}, [startCampaign, 9, PRE_VOTE, 9]],
  ["a new leader has its own timeout", "leader", NO_PRE_VOTE, [startCampaign, 9, votes(2), 19]],
  ["a granted vote restarts the timeout", "follower", {}, [9, vote({ ...UP_TO_DATE, term: 1 }), 9]],
  [
    "a new term restarts the timeout",
    "follower",
    {},
    [9, heartbeatResponse({ from: 2, term: 2 }), 9],
  ],
  [
    "a deposed leader has a whole timeout",
    "follower",
    NO_PRE_VOTE,
    [startCampaign, votes(2), 9, vote({ from: 3, term: 3, transfer: true }), 9],
  ],
  [
    "a contested election turns pre-votes on",
    "pre-candidate",
    NO_PRE_VOTE,
    [startCampaign, votes(2, false), 10],
  ],
  [
    "a leader turns them off again",
    "candidate",
    NO_PRE_VOTE,
    [startCampaign, votes(2, false), { ...FOLLOW, term: 2 }, votes(3, false), 10],
  ],
  ["winning turns them off again", "candidate", NO_PRE_VOTE, [startCampaign, votes(2), 30]],
  ["campaigns are suspended", "follower", {}, [suspend(true), 25]],
  ["campaigns resume at once", "pre-candidate", {}, [suspend(true), 25, suspend(false), 1]],
  ["a sole voter ignores a suspension", "candidate", { voters: [1] }, [suspend(true), 10]],
  [
    "a new sole voter has promised no lease",
    "candidate",
    { voters: [1], terms: [], readMode: "lease" },
    [startCampaign],
  ],
  ["a restarted one may have", "follower", { voters: [1], readMode: "lease" }, [startCampaign]],
  ["so may a new member with peers", "follower", { terms: [], readMode: "lease" }, [startCampaign]],
  ["a failover needs a quorum with this member", "pre-candidate", {}, [FOLLOW, leaderDown(3n)]],
  ["the old leader is not part of that quorum", "follower", {}, [FOLLOW, leaderDown(2n)]],
  ["a failover needs check-quorum", "follower", { checkQuorum: false }, [FOLLOW, leaderDown(3n)]],
  [
    "a leader ignores its own death",
    "leader",
    {},
    [startCampaign, PRE_VOTE, votes(2), (raft) => raft.reportDown(1n, [2n, 3n])],
  ],
  [
    "the leader's return ends a failover",
    "follower",
    {},
    [FOLLOW, suspend(true), leaderDown(3n), FOLLOW, suspend(false), 1],
  ],
  [
    "a better rival ends a failover",
    "follower",
    {},
    [FOLLOW, leaderDown(3n), preVote({ ...UP_TO_DATE, term: 2 }), 1],
  ],
  [
    "so does a later term at the same index",
    "follower",
    { hardState: { term: 2, vote: 0n, commit: 0 } },
    [
      { ...FOLLOW, term: 2 },
      leaderDown(3n),
      preVote({ from: 3, term: 3, lastIndex: 1, lastTerm: 2 }),
    ],
  ],
  [
    "a rival for another term does not",
    "pre-candidate",
    {},
    [FOLLOW, leaderDown(3n), preVote({ ...UP_TO_DATE, term: 3 })],
  ],
  [
    "nor does one that is no voter",
    "pre-candidate",
    {},
    [FOLLOW, leaderDown(3n), preVote({ ...UP_TO_DATE, from: 9, term: 2 })],
  ],
  [
    "a failover does not wait beyond a tick",
    "candidate",
    FIVE,
    [FOLLOW, leaderDown(3n, 4n, 5n), PRE_VOTE, { ...PRE_VOTE, from: 4n }, 1],
  ],
  [
    "a failover does not campaign while that is suspended",
    "pre-candidate",
    FIVE,
    [FOLLOW, leaderDown(3n, 4n, 5n), PRE_VOTE, { ...PRE_VOTE, from: 4n }, suspend(true), 1],
  ],
  [
    "a failover ends with its timeout",
    "candidate",
    FIVE,
    [FOLLOW, leaderDown(3n, 4n, 5n), 10, PRE_VOTE, { ...PRE_VOTE, from: 4n }],
  ],
])("%s: the member is a %s", (_, role, options, steps) => {
  expect(after(options, ...steps).raft.role).toBe(role);
});

test("a pre-vote is repeated for those who have not responded, unless campaigns are suspended", () => {
  expect(kinds(after(FIVE, startCampaign, PRE_VOTE, 1))).toEqual([
    "pre-vote 2",
    "pre-vote 4",
    "pre-vote 5",
  ]);
  expect(kinds(after({}, startCampaign, suspend(true), 1))).toEqual([]);
});

test.each([
  ["a candidate announces its term once", startCampaign, ["term-notice 2", "term-notice 3"]],
  ["a voter announces nothing", vote({ ...UP_TO_DATE, term: 2 }), []],
])("while its vote is being synced, %s, and rejects a stale pre-vote", (_, step, expected) => {
  const member = after(NO_PRE_VOTE, step);
  member.isDiskSlow = true;
  member.settle();
  member.tick(30);
  member.raft.step(preVote({ from: 2, term: 3 }));
  expect(kinds(member)).toEqual([...expected, "pre-vote-response 2"]);
});

test.each([
  ["a pre-vote", {}, startCampaign, 0n],
  ["an election", NO_PRE_VOTE, startCampaign, 0n],
  ["a failover that must wait", { readMode: "lease" }, leaderDown(3n), 0n],
  ["a new term of the same leader", {}, { ...FOLLOW, term: 2 }, 2n],
])("%s aborts the forwarded reads", (_, options, step, leader) => {
  const member = after(options, FOLLOW, (raft) => raft.readIndex(7), step, 0);
  expect([member.abortedReads, member.raft.leader]).toEqual([[7], leader]);
});

test("a member votes once in a term, and not at all if it knows that term's leader", () => {
  const request = vote({ ...UP_TO_DATE, term: 1 });
  const isGranted = (first) => after({}, first, request).settle()[0].granted;
  expect([request, { ...request, from: 2n }, FOLLOW].map(isGranted)).toEqual([true, false, false]);
});

test.each([
  [true, false, 1],
  [false, true, 1],
  [false, false, 0],
])(
  "with pre-vote %p and check-quorum %p, a stale leader gets %d notices",
  (preVote, checkQuorum, count) => {
    const options = { preVote, checkQuorum, terms: [2] };
    expect(kinds(after(options, FOLLOW))).toEqual(Array(count).fill("term-notice 2"));
    expect(kinds(after(options, heartbeatResponse({ from: 2, term: 1 })))).toEqual([]);
  },
);

test("messages about votes carry the commit index to all but a leader", () => {
  const mark = { commit: 1, commitTerm: 1 };
  for (const message of [preVote({ from: 3, term: 2 }), votes(3, false)]) {
    expect(after({}, { ...message, ...mark }).raft.commit).toBe(1);
    expect(after(NO_PRE_VOTE, startCampaign, votes(2), { ...message, ...mark }).raft.commit).toBe(
      0,
    );
  }
});

/** Returns a member whose sync of a new term or vote has just ended after `syncTicks`. */
function afterSlowSync(step, syncTicks) {
  const member = after(NO_PRE_VOTE, step);
  member.isDiskSlow = true;
  member.settle();
  member.tick(syncTicks);
  member.sync();
  member.settle();
  return member;
}

describe.each([
  [2, 14],
  [9, 30],
])("after a sync of %d ticks, the other disks get %d ticks", (syncTicks, ticks) => {
  const around = (member, observe) =>
    [ticks - 1, 1].map((count) => member.tick(count) ?? observe());

  test("before a candidate's timeout begins", () => {
    const member = afterSlowSync(startCampaign, syncTicks);
    member.tick(9);
    expect(around(member, () => member.raft.role)).toEqual(["candidate", "pre-candidate"]);
  });

  test("before a voter grants a pre-vote", () => {
    const member = afterSlowSync(vote({ ...UP_TO_DATE, term: 2 }), syncTicks);
    expect(around(member, () => grantsPreVote(member))).toEqual([false, true]);
  });
});

function grantsPreVote(member) {
  member.raft.step(preVote({ from: 3, term: 5, lastIndex: 9, lastTerm: 4 }));
  return kinds(member).includes("pre-vote-response 3");
}

test.each([
  ["another member", { ...FOLLOW, term: 2 }],
  ["the member itself", votes(2)],
])("the wait for other disks ends once %s leads", (_, message) => {
  const member = afterSlowSync(startCampaign, 9);
  member.raft.step(message);
  member.raft.step(heartbeatResponse({ from: 2, term: 3 }));
  member.isDiskSlow = false;
  member.settle();
  expect(grantsPreVote(member)).toBe(true);
});

test("a pre-candidate repeats its request while it waits for other disks", () => {
  const member = afterSlowSync(vote({ ...UP_TO_DATE, term: 2 }), 9);
  member.tick(20);
  expect(ofKind(member.settle(), "pre-vote").length).toBe(2 * 4);
});

test("a follower that is syncing its term still misses its leader after the timeout", () => {
  const member = afterSlowSync({ ...FOLLOW, term: 2 }, 9);
  member.tick();
  expect(member.raft.role).toBe("candidate");
});

test("a candidate that loses keeps its vote", () => {
  expect(after(NO_PRE_VOTE, startCampaign, votes(2, false), votes(3, false)).status).toMatchObject({
    role: "follower",
    vote: 1n,
  });
});

test("a message for another member changes nothing, and neither does one from this member", () => {
  for (const header of [{ to: 3n }, { from: 1n }])
    expect(after({}, { ...FOLLOW, ...header }).raft.leader).toBe(0n);
});

test("a follower that learns of a committed membership change from a candidate keeps its leader", () => {
  const entries = [{ term: 1, index: 2, kind: ENTRY_MEMBERSHIP, data: utf8("update 1") }];
  const { raft } = after({}, append({ from: 2, term: 1, previous: [1, 1], entries }), {
    ...preVote({ from: 3, term: 2 }),
    commit: 2,
    commitTerm: 1,
  });
  expect([raft.commit, raft.leader]).toEqual([2, 2n]);
});

test("a member outside of a cluster with one voter is not alone", () => {
  expect(after({ voters: [2] }).raft.isAlone()).toBe(false);
});

test("a repeated vote is not merged with an acknowledgment", () => {
  const request = vote({ from: 2, term: 1, lastIndex: 1, lastTerm: 1 });
  const member = after({}, request, append({ from: 2, term: 1 }));
  member.raft.step(request);
  expect(kinds(member)).toEqual(["append-accepted 2", "vote-response 2"]);
});

test("a campaign that is not allowed is tried again only after another timeout", () => {
  const change = { term: 1, index: 2, kind: ENTRY_MEMBERSHIP, data: utf8("update 2") };
  const member = after(
    {},
    append({ from: 2, term: 1, previous: [1, 1], commit: 2, entries: [change] }),
  );
  member.tick(10);
  member.settle();
  const roleAfter = (ticks) => member.tick(ticks) ?? member.raft.role;
  expect([9, 1].map(roleAfter)).toEqual(["follower", "pre-candidate"]);
});

test("a leader ignores a report that it is down itself", () => {
  const member = after({}, startCampaign, PRE_VOTE, votes(3));
  member.raft.reportDown(1n, [2n, 3n]);
  expect(member.status).toMatchObject({ role: "leader", leader: 1n });
});

test("no pre-vote is granted from the moment at which a vote is being synced", () => {
  const member = after({}, vote({ ...UP_TO_DATE, from: 2, term: 2 }));
  member.isDiskSlow = true;
  member.settle();
  member.raft.step(preVote({ ...UP_TO_DATE, term: 3 }));
  expect(kinds(member)).toEqual([]);
});

test("the wait for other disks does not depend on how long a member has been running", () => {
  const ticksToGrant = (ticksBefore) => {
    const member = after({}, suspend(true), ticksBefore, vote({ ...UP_TO_DATE, from: 2, term: 2 }));
    member.isDiskSlow = true;
    member.settle();
    member.tick();
    member.sync();
    return Array.from({ length: 9 }).findIndex(() => {
      member.raft.step(preVote({ ...UP_TO_DATE, term: 3 }));
      member.tick();
      return kinds(member).includes("pre-vote-response 3");
    });
  };
  expect([0, 50].map(ticksToGrant)).toEqual([7, 7]);
});
