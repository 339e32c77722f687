// A leader gives way if writes fail and a test shows that another voter has better links. The folder `links` has more.
import { expect } from "bun:test";
import { errNoLeader } from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { TestStream } from "../../../src/server/testing/test-call.ts";
import { long } from "../../support/marks.ts";
import { ClientCall } from "../clients/client-call.ts";
import { sendRequest } from "../clients/wire.ts";
import { QuietCluster } from "./quiet-cluster.ts";

const { test } = long;

const TIMEOUT_MS = 7000;
/** Seconds until a write has timed out, and the probes too. This transport shows no broken connection before. */
const TESTED = 8.75;
const [SMALL, LARGE] = [10, 2000];
const [WRONG_MTU, STARVED] = [{ packetBytesMax: 1400 }, { bytesPerMs: 0.001 }];
const NO_REQUESTS = { onMessage() {}, onEnd() {}, pause() {}, resume() {} };

/** Checks the times of elections, which a report or a split vote may delay by `slack` seconds. */
function expectTimes(actual, expected, slack = 1.5) {
  const isOnTime = (time, at) => time > expected[at] - 0.2 && time <= expected[at] + slack;
  expect(actual.map((time, at) => (isOnTime(time, at) ? expected[at] : time))).toEqual(expected);
}

function started(size = 3, overrides = {}) {
  const timeouts = { electionTimeoutMs: 1000, heartbeatIntervalMs: 100 };
  const quiet = new QuietCluster(size, { ...timeouts, ...overrides });
  quiet.start();
  quiet.rest(TIMEOUT_MS);
  const { cluster, network, world } = quiet;
  const leader = cluster.leader();
  const followers = cluster.members.filter((each) => each !== leader);
  const send = (member, method, fields) => {
    const outcome = {};
    const call = new ClientCall((_, error) => Object.assign(outcome, { error }));
    member.process.input(0, () => sendRequest(member.member.api, method, fields, call));
    return outcome;
  };
  const put = (member, bytes) =>
    send(member, "Put", { key: utf8("k"), value: new Uint8Array(bytes) });
  const limit = (member, bulkLimit) => {
    for (const { name } of cluster.members) {
      network.limitBulk(member.name, name, bulkLimit);
      network.limitBulk(name, member.name, bulkLimit);
    }
  };
  /** Calls `write` every half second, and returns the seconds after which new leaders were elected. */
  const elections = (seconds, write = () => {}) => {
    const [startMs, found] = [world.nowMs, []];
    let term = cluster.leader().member.node.term();
    for (let tick = 0; tick < 10 * seconds; tick++) {
      if (tick % 5 === 0) write(tick / 5);
      quiet.rest(100);
      if (!(cluster.leader()?.member.node.term() > term)) continue;
      term = cluster.leader().member.node.term();
      found.push((world.nowMs - startMs) / 1000);
    }
    expect(cluster.leader()).not.toBeNull();
    expect(quiet.recorder.violations).toEqual([]);
    return found;
  };
  return { quiet, cluster, network, leader, followers, send, put, limit, elections };
}

test.each(["safe", "lease"])(
  "a leader whose entry reaches nobody gives way after its test, with %s reads",
  (readMode) => {
    const { cluster, leader, followers, put, limit, elections } = started(3, { readMode });
    limit(leader, WRONG_MTU);
    put(leader, LARGE);
    expectTimes(elections(11), [TESTED]);
    const write = put(followers[0], LARGE);
    expect([elections(10), write.error, cluster.leader() === leader]).toEqual([[], null, false]);
  },
);

test("a leader gives way if the followers' writes never reach it", () => {
  const { cluster, leader, followers, put, limit, elections } = started();
  limit(leader, WRONG_MTU);
  expectTimes(
    elections(12, () => put(followers[0], LARGE)),
    [TESTED],
  );
  expect(cluster.leader()).toBe(followers[1]);
});

test("a leader gives way if a quorum loses its large writes, although small ones succeed", () => {
  const { leader, followers, put, limit, elections } = started();
  limit(leader, WRONG_MTU);
  const write = (step) => {
    put(leader, SMALL);
    for (const each of followers) put(each, step % 4 === 0 ? LARGE : SMALL);
  };
  expectTimes(elections(40, write), [TESTED]);
});

test("a leader gives way if its entries commit, but all of them too late", () => {
  const { network, leader, followers, put, elections } = started();
  for (const { name } of followers) network.limitBulk(leader.name, name, { bytesPerMs: 1 });
  const commit = leader.member.node.commit();
  expect(elections(8, () => put(leader, LARGE))).toEqual([]);
  expect(leader.member.node.commit()).toBeGreaterThan(commit + 1);
  expect(elections(15, () => put(leader, LARGE))).toHaveLength(1);
});

/** Returns clients at the followers, which each send a small and a large write in turns, one at a time. */
function alternatingClients({ followers, put }) {
  const clients = followers.map((member) => ({ member, count: 0, write: { error: null } }));
  return () => {
    for (const client of clients.filter(({ write }) => write.error !== undefined))
      client.write = put(client.member, client.count++ % 8 === 0 ? LARGE : SMALL);
  };
}

test("a leader gives way if only every large write of clients at the followers times out", () => {
  const parts = started();
  parts.limit(parts.leader, WRONG_MTU);
  expectTimes(parts.elections(60, alternatingClients(parts)), [TESTED]);
});

test("handovers for lost writes back off too", () => {
  const { cluster, network, put, elections } = started();
  const write = alternatingClients({ followers: cluster.members, put });
  // The fault follows the leadership, and spares the leader's own writes.
  const times = elections(200, () => {
    for (const from of cluster.members) {
      for (const to of cluster.members)
        network.limitBulk(from.name, to.name, to === cluster.leader() ? WRONG_MTU : {});
    }
    write();
  });
  expect(times.length).toBeWithin(2, 8);
  expect(times.at(-1) - times.at(-2)).toBeGreaterThan(55);
});

const REASONS_TO_STAY = {
  "all syncs take longer than a request": ({ cluster }) => {
    for (const { disk } of cluster.members) disk.slowSyncMs = 8000;
  },
  "the followers' disks hang, and then recover": ({ followers }) => {
    for (const { disk } of followers) disk.stall(15_000);
  },
  "one follower is down": ({ leader, followers, limit }) => {
    limit(leader, WRONG_MTU);
    followers[1].kill();
  },
  "the followers cannot reach each other": ({ network, leader, followers, limit }) => {
    limit(leader, WRONG_MTU);
    network.cut(followers[0].name, followers[1].name);
  },
  "a follower does not report its progress": ({ leader, followers, limit }) => {
    limit(leader, WRONG_MTU);
    const { peerRequests } = followers[1].member.parts;
    peerRequests.register("progress", (_from, _body, respond) =>
      respond({ status: 404, body: [] }),
    );
  },
  "only one follower has the bad link": ({ followers, limit }) => limit(followers[0], WRONG_MTU),
};
for (const [reason, arrange] of Object.entries(REASONS_TO_STAY)) {
  test(`a leader stays if ${reason}`, () => {
    const parts = started();
    const { leader, followers, put, elections } = parts;
    arrange(parts);
    expect(elections(25, () => [leader, followers[0]].map((each) => put(each, LARGE)))).toEqual([]);
  });
}

test("a leader stays while the quorum needs the snapshot that it is sending", () => {
  const short = { catchupEntries: 2, snapshotCount: 5, isCatchupAutomatic: false };
  const { quiet, network, leader, followers, put, elections } = started(3, short);
  followers[0].kill();
  elections(10, () => put(leader, 20_000));
  network.queue(leader.name, followers[0].name).setBandwidth(5);
  followers[0].flags = { "pre-vote": true };
  followers[0].start();
  quiet.until("the snapshot", () => network.counts.snapshots > 0);
  network.limitBulk(leader.name, followers[1].name, WRONG_MTU);
  const write = put(leader, LARGE);
  expect(elections(25, () => put(leader, LARGE))).toEqual([]);
  expect(write.error.message).toContain("timed out");
});

test("a write that a brief fault has lost causes no handover", () => {
  const { quiet, network, leader, followers, put, limit, elections } = started();
  limit(leader, WRONG_MTU);
  const write = put(followers[0], LARGE);
  quiet.rest(3000);
  network.liftBulkLimits();
  expect([elections(16), write.error.message]).toEqual([[], expect.stringContaining("timed out")]);
});

test("fruitless handovers back off in the whole cluster, until writes succeed", () => {
  const { cluster, network, put, limit, elections } = started();
  const write = () => cluster.members.map((each) => put(each, LARGE));
  for (const each of cluster.members) limit(each, STARVED);
  const times = elections(180, write);
  const tenures = times.map((time, at) => time - (times[at - 1] ?? 0));
  expectTimes(tenures, [7, 14, 28, 56, 56], 5);
  network.liftBulkLimits();
  expect(elections(10, write)).toEqual([]);
  limit(cluster.leader(), STARVED);
  expectTimes(elections(11, write), [TESTED]);
});

test("a leader whose disk stays hung after a shared outage gives way within four seconds", () => {
  const { cluster, leader, followers, put, elections } = started();
  for (const each of cluster.members) each.disk.stall(each === leader ? 60_000 : 15_000);
  put(followers[0], SMALL);
  expectTimes(elections(22), [15], 4);
});

function watch(member, requireLeader) {
  const stream = new TestStream(Infinity, requireLeader);
  member.process.input(0, () => member.member.api.watch.watch(NO_REQUESTS, stream));
  return stream;
}

test("a follower that gets no entries ends its streams first, and later rejects requests", () => {
  const { quiet, network, leader, followers, send, put, limit } = started();
  const [follower] = followers;
  const [strict, plain] = [watch(follower, true), watch(follower, false)];
  limit(follower, WRONG_MTU);
  quiet.rest(2 * TIMEOUT_MS);
  expect(strict.error).toBeNull();
  put(leader, LARGE);
  quiet.rest(4200);
  const [late, read] = [watch(follower, true), send(follower, "Range", { key: utf8("k") })];
  quiet.rest(2000);
  expect([strict.error, late.error, read.error]).toEqual([errNoLeader, errNoLeader, undefined]);
  quiet.rest(2000);
  expect([read.error, plain.error]).toEqual([errNoLeader, null]);
  network.liftBulkLimits();
  quiet.until("the recovery", () => !follower.member.parts.fitness.endsStreams);
  const write = put(follower, SMALL);
  quiet.rest(200);
  expect(write.error).toBeNull();
});

test("a follower that hears the leader but cannot reach it sends its clients away until it can", () => {
  const { quiet, network, leader, followers, put } = started();
  const [follower] = followers;
  const stream = watch(follower, true);
  network.cut(follower.name, leader.name);
  quiet.rest(3300);
  const rejected = put(follower, SMALL);
  quiet.rest(10);
  expect([stream.error, rejected.error]).toEqual([errNoLeader, errNoLeader]);
  network.heal();
  quiet.rest(200);
  const write = put(follower, SMALL);
  quiet.rest(200);
  expect(write.error).toBeNull();
});

test("a healthy cluster exchanges no progress reports", () => {
  const { cluster, put, elections } = started();
  for (const { member } of cluster.members)
    member.parts.peerRequests.register("progress", () => expect.unreachable());
  expect(elections(5, () => cluster.members.map((each) => put(each, LARGE)))).toEqual([]);
});
