// Fast failover of whole members, in simulated time.
import { expect } from "bun:test";
import { errTimeoutDueToLeaderFail } from "../../../src/api/index.ts";
import { latin1Bytes } from "../../../src/base/bytes.ts";
import { forEachSeed, runs } from "../../../src/io/testing/test-seed.ts";
import { pendingRange, wholeRange } from "../../../src/state/machine/pending-response.ts";
import { long } from "../../support/marks.ts";
import { CLIENT_CONTEXT, ClientCall } from "../clients/client-call.ts";
import { callMember, keyValueOf } from "../clients/wire.ts";
import { QuietCluster } from "./quiet-cluster.ts";

const { test } = long;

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
function begin(member, send, context = CLIENT_CONTEXT) {
  const outcome = { error: undefined };
  const call = new ClientCall((_response, error) => {
    outcome.error = error;
  }, context);
  member.process.input(0, () => send(member.services, call));
  return Object.assign(outcome, { call });
}

const request = (member, fields) =>
  begin(member, (services, call) => callMember(services, fields, 60, call));
const put = (member, value = "v") => request(member, { kind: "put", key: "k", value, lease: 0n });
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
      ...followers.map((member) => put(member)),
      request(follower, { ...range, countOnly: false, serializable: false }),
      begin(follower, ({ lease }, call) => lease.leaseTimeToLive({ ID: 7n, keys: false }, call)),
      begin(follower, ({ cluster }, call) => cluster.memberUpdate(update, call)),
    ];
    quiet.until("the responses", () => haveEnded(outcomes), 400);
    expect(outcomes.map(({ error }) => error)).toEqual(outcomes.map(() => null));
    expect(follower.member.node.term()).toBe(term + 1);
  });
});

/** Returns the values that were written to the key, in the order of their revisions. */
function history(member): string[] {
  const values: string[] = [];
  const { store } = member.member.state;
  for (let revision = 2; revision <= store.revision(); revision++) {
    const request = { ...wholeRange(latin1Bytes("k"), new Uint8Array(0)), revision };
    values.push(keyValueOf(pendingRange(request, revision).readNow(store).kvs[0]).value);
  }
  return values;
}

/** Kills the leader after it has replicated one write of a follower and received two more. */
function killWithWrites({ quiet, leader, followers: [first, second] }) {
  const lastIndex = second.member.node.lastIndex();
  const outcomes = [put(first, "replicated")];
  quiet.until("the entry", () => second.member.node.lastIndex() > lastIndex);
  leader.pause();
  outcomes.push(put(first, "lost 1"), put(first, "lost 2"));
  quiet.rest(5);
  expect(outcomes.some(({ error }) => error !== undefined)).toBe(false);
  leader.kill();
  return outcomes;
}

test("writes that a killed leader has lost are applied once, in order and before later ones", () => {
  forEachSeed(runs(8), (seed) => {
    const setup = started(3, seed);
    const { quiet, followers, term } = setup;
    const outcomes = killWithWrites(setup);
    outcomes.push(put(followers[0], "held"));
    const { node } = followers[0].member;
    quiet.until("the next leader", () => node.term() > term && node.leader() !== 0n);
    outcomes.push(put(followers[0], "new"));
    quiet.until("the responses", () => haveEnded(outcomes), 400);
    expect(outcomes.map(({ error }) => error)).toEqual(outcomes.map(() => null));
    expect(history(followers[0])).toEqual(["replicated", "lost 1", "lost 2", "held", "new"]);
  });
});

test("a lost write is not proposed again if its client has left", () => {
  const setup = started(3);
  const outcomes = killWithWrites(setup);
  outcomes[1].call.abort();
  setup.quiet.until("the response", () => haveEnded([outcomes[2]]), 400);
  expect(history(setup.followers[0])).toEqual(["replicated", "lost 2"]);
});

test("a write that was sent to a killed leader waits until an election is possible", () => {
  const { quiet, leader, followers } = started(3);
  followers[1].kill();
  leader.pause();
  const lost = put(followers[0]);
  quiet.rest(5);
  leader.kill();
  quiet.rest(1000);
  followers[1].start();
  quiet.until("the response", () => haveEnded([lost]));
  expect([lost.error, history(followers[0])]).toEqual([null, ["v"]]);
});

test("a write that a frozen leader receives after its term is applied once", () => {
  const { quiet, leader, followers } = started(3);
  leader.pause();
  const outcome = put(followers[0]);
  quiet.until("the response", () => haveEnded([outcome]), 5000);
  leader.resume();
  quiet.rest(1000);
  expect([outcome.error, history(leader)]).toEqual([null, ["v"]]);
});

test("a write that reaches the leader during a transfer is applied once", () => {
  const { quiet, leader, followers } = started(3);
  const [successor, follower] = followers;
  successor.pause();
  leader.process.input(0, () => leader.member.node.raft.transferLeadership(successor.memberId));
  const outcome = put(follower);
  quiet.rest(50);
  expect(haveEnded([outcome])).toBe(false);
  successor.resume();
  quiet.rest(1000);
  expect([outcome.error, history(leader)]).toEqual([null, ["v"]]);
});

test("a write that a received snapshot contains is not proposed again", () => {
  const quiet = new QuietCluster(3, { ...SETTINGS, catchupEntries: 0, entriesPerSnapshot: 10 });
  quiet.start();
  quiet.rest(1000);
  const leader = quiet.cluster.leader();
  const [follower, successor] = quiet.cluster.members.filter((member) => member !== leader);
  const lastIndex = leader.member.node.lastIndex();
  const outcome = put(follower, "first");
  quiet.until("the entry", () => leader.member.node.lastIndex() > lastIndex);
  for (const { name } of [leader, successor]) quiet.network.cut(name, follower.name);
  // The append that is on its way must be lost, too.
  const endpoint = quiet.network.endpoint(follower.memberId);
  const { arrive } = endpoint;
  endpoint.arrive = () => {};
  leader.process.input(0, () => leader.member.node.raft.transferLeadership(successor.memberId));
  for (let round = 0; round < 30; round++) {
    put(successor);
    quiet.rest(50);
  }
  endpoint.arrive = arrive;
  quiet.network.heal();
  quiet.until("the response", () => haveEnded([outcome]));
  expect(quiet.network.counts.snapshots).toBeGreaterThan(0);
  expect(outcome.error.code).toBe(errTimeoutDueToLeaderFail.code);
  expect(history(successor).filter((value) => value === "first")).toEqual(["first"]);
});

test("a write that a frozen follower proposes after its key's record has expired is not applied", () => {
  const { quiet, leader, followers } = started(3);
  const write = { kind: "put", key: "k", value: "once", lease: 0n };
  const context = { ...CLIENT_CONTEXT, idempotencyKey: "key" };
  const send = (member) =>
    begin(member, (services, call) => callMember(services, write, 0, call), context);
  const first = send(followers[0]);
  quiet.until("the response", () => haveEnded([first]));
  followers[1].pause();
  const late = send(followers[1]);
  for (let second = 0; second < 170; second++) {
    put(leader);
    quiet.rest(1000);
  }
  followers[1].resume();
  quiet.until("the late response", () => haveEnded([late]));
  expect(history(leader).filter((value) => value === "once")).toEqual(["once"]);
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
