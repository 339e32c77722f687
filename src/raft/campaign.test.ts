// Tests which events start, delay and end the campaign of member 1.
import { expect, test } from "bun:test";
import { TestMember } from "./testing/test-member.ts";
import {
  heartbeat,
  heartbeatResponse,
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

test.each([
  ["a new term", 1, 15],
  ["a new term", 9, 30],
  ["its vote", 9, 10],
])("a member that has synced %s for %d ticks campaigns after %d more", (what, syncTicks, ticks) => {
  const member = after(
    {},
    what === "its vote"
      ? vote({ ...UP_TO_DATE, term: 2 })
      : heartbeatResponse({ from: 2, term: 2 }),
  );
  member.isDiskSlow = true;
  member.settle();
  member.tick(syncTicks);
  member.sync();
  expect([ticks - 1, 1].map((count) => member.tick(count) ?? member.raft.role)).toEqual([
    "follower",
    "pre-candidate",
  ]);
});
