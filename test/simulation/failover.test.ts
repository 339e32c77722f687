// Fast failover of whole members, in simulated time.
import { expect, test } from "bun:test";
import { errTimeoutDueToLeaderFail } from "../../src/api/index.ts";
import { latin1Bytes } from "../../src/base/bytes.ts";
import { forEachSeed, runs } from "../../src/io/testing/test-seed.ts";
import { ClientCall } from "./client-call.ts";
import { QuietCluster } from "./quiet-cluster.ts";
import { callMember } from "./wire.ts";

const SETTINGS = { electionTimeoutMs: 1000, heartbeatIntervalMs: 100, preVote: true };

function started(size: number, seed = 1, readMode = "safe") {
  const quiet = new QuietCluster(size, { ...SETTINGS, readMode }, seed);
  quiet.start();
  quiet.rest(1000);
  const leader = quiet.cluster.leader();
  const followers = quiet.cluster.members.filter((member) => member !== leader);
  return { quiet, leader, followers, term: leader.member.node.term() };
}

/** Starts a call on a member. `error` is undefined until it ends, and null if it succeeded. */
function begin(member, send) {
  const outcome = { error: undefined };
  const call = new ClientCall((_response, error) => {
    outcome.error = error;
  });
  member.process.input(0, () => send(member.services, call));
  return outcome;
}

const request = (member, fields) =>
  begin(member, (services, call) => callMember(services, fields, 60, call));
const put = (member) => request(member, { kind: "put", key: "k", value: "v", lease: 0n });
const haveEnded = (outcomes) => outcomes.every(({ error }) => error !== undefined);

test("requests that were never sent to a killed leader succeed after one quick election", () => {
  forEachSeed(runs(8), (seed) => {
    const { quiet, leader, followers, term } = started(seed % 2 === 0 ? 3 : 5, seed);
    const [follower] = followers;
    const grant = request(follower, { kind: "lease-grant", lease: 7n });
    quiet.until("the grant", () => haveEnded([grant]));
    leader.kill();
    const range = { kind: "range", key: "k", rangeEnd: "", revision: 0, limit: 0 };
    const update = { ID: follower.memberId, peerURLs: [`http://${follower.name}.test:2380`] };
    const outcomes = [
      ...followers.map(put),
      request(follower, { ...range, countOnly: false, serializable: false }),
      begin(follower, ({ lease }, call) => lease.leaseTimeToLive({ ID: 7n, keys: false }, call)),
      begin(follower, ({ cluster }, call) => cluster.memberUpdate(update, call)),
    ];
    quiet.until("the responses", () => haveEnded(outcomes), 400);
    expect(outcomes.map(({ error }) => error)).toEqual(outcomes.map(() => null));
    expect(follower.member.node.term()).toBe(term + 1);
  });
});

test("a write that the killed leader replicated succeeds, and a lost one fails as unknown", () => {
  const { quiet, leader, followers } = started(3);
  const [first, second] = followers;
  const lastIndex = second.member.node.lastIndex();
  const replicated = put(first);
  quiet.until("the entry", () => second.member.node.lastIndex() > lastIndex);
  leader.pause();
  const lost = put(first);
  quiet.rest(5);
  expect(haveEnded([replicated])).toBe(false);
  leader.kill();
  quiet.until("the responses", () => haveEnded([replicated, lost]), 200);
  expect([replicated.error, lost.error]).toEqual([null, errTimeoutDueToLeaderFail]);
});

test("a write that was sent to a killed leader fails early even if no election is possible", () => {
  const { quiet, leader, followers } = started(3);
  followers[1].kill();
  leader.pause();
  const lost = put(followers[0]);
  quiet.rest(5);
  leader.kill();
  quiet.until("the response", () => haveEnded([lost]), 300);
  expect(lost.error).toBe(errTimeoutDueToLeaderFail);
});

test("a write is held if the connection to the leader closes before it is sent", () => {
  const { quiet, leader, followers } = started(3);
  const outcome = begin(followers[0], ({ kv }, call) => {
    kv.put({ key: latin1Bytes("k"), value: latin1Bytes("v"), lease: 0n }, call);
    leader.kill();
  });
  quiet.until("the response", () => haveEnded([outcome]), 200);
  expect(outcome.error).toBeNull();
});

test("short outages of all links, and long ones of one link, cause no election", () => {
  const { quiet, leader, followers, term } = started(3);
  for (let round = 0; round < 10; round++) {
    for (const { name } of followers) quiet.network.refuse(leader.name, name, 45);
    quiet.rest(200);
    quiet.network.refuse(leader.name, followers[round % 2].name, 300 * round);
    quiet.rest(300 * round + 20);
  }
  expect(quiet.cluster.members.map(({ member }) => member.node.term())).toEqual([term, term, term]);
});

test("a leader that only seems dead stops reading by its lease before another one is elected", () => {
  const { quiet, leader, followers } = started(3, 1, "lease");
  const { reads } = leader.member.parts;
  expect(reads.isReady()).toBe(true);
  for (const { name } of followers) quiet.network.refuse(leader.name, name, 5000);
  quiet.until("the next leader", () => followers.includes(quiet.cluster.leader()), 1200);
  expect(reads.isReady()).toBe(false);
});
