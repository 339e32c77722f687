// Keys with a deadline, on whole members in simulated time.
import { expect } from "bun:test";
import { encoded, METHODS } from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { forEachSeed, runs } from "../../../src/io/testing/test-seed.ts";
import { long } from "../../support/marks.ts";
import { ClientCall } from "../clients/client-call.ts";
import { keepAlive } from "../oracles/lease-oracle.ts";
import { QuietCluster } from "./quiet-cluster.ts";

const { test } = long;

const SETTINGS = { electionTimeoutMs: 1000, heartbeatIntervalMs: 100, preVote: true };
const HOUR_MS = 3_600_000;

function started(size, seed = 1) {
  const readMode = seed % 2 === 0 ? "lease" : "safe";
  const quiet = new QuietCluster(size, { ...SETTINGS, readMode }, seed);
  quiet.start();
  quiet.rest(1000);
  const { members } = quiet.cluster;
  /** Sends a request, calls `meanwhile`, and returns the response or null. */
  const call = (member, service, method, type, init, meanwhile = () => {}) => {
    const row = METHODS.find(({ name }) => name === type);
    const request = row.decodeRequest(encoded(row.encodeRequest, init));
    let outcome;
    const client = new ClientCall((response) => (outcome = { response }));
    member.process.input(0, () => member.services[service][method](request, client));
    meanwhile();
    quiet.until(`the response to ${method}`, () => outcome !== undefined);
    return outcome.response;
  };
  const grant = (member, TTL, has_deadline = true) =>
    call(member, "lease", "leaseGrant", "LeaseGrant", { TTL, has_deadline })?.ID;
  const txn = (member, init, meanwhile) => call(member, "kv", "txn", "Txn", init, meanwhile);
  const put = (member, key, lease) => txn(member, { success: [putOf(key, lease)] });
  /** Returns the key's lease, or undefined if the request fails. */
  const putWithTtl = (member, key, ttl_ms, meanwhile) =>
    call(member, "kv", "put", "Put", { key: utf8(key), ttl_ms }, meanwhile)?.lease;
  /** Returns undefined if the request fails. */
  const has = (member, key, meanwhile) => {
    const response = call(member, "kv", "range", "Range", { key: utf8(key) }, meanwhile);
    return response === null ? undefined : response.count > 0;
  };
  const hasInTxn = (member, key, meanwhile) => {
    const compare = [{ key: utf8(key), target: 0, result: 1, version: 0 }];
    const response = txn(member, { compare, success: [putOf("other")] }, meanwhile);
    return response === null ? undefined : response.succeeded === true;
  };
  const secondsLeft = (member, ID) =>
    call(member, "lease", "leaseTimeToLive", "LeaseTimeToLive", { ID }).TTL;
  const renew = (member, id) => {
    let seconds;
    member.process.input(0, () => keepAlive(member.services, id, (each) => (seconds ??= each)));
    quiet.until("the renewal", () => seconds !== undefined);
    return seconds;
  };
  const restart = (stopped, downMs) => {
    for (const member of stopped) member.kill();
    quiet.rest(downMs);
    for (const member of stopped) member.start();
    quiet.until("the restart", () => members.every(({ isReady }) => isReady));
  };
  return {
    quiet,
    members,
    grant,
    txn,
    put,
    putWithTtl,
    has,
    hasInTxn,
    secondsLeft,
    renew,
    restart,
  };
}

const putOf = (key, lease = 0n) => ({ request_put: { key: utf8(key), value: utf8("v"), lease } });

test("a key is neither removed before its deadline nor seen a second after it", () => {
  const seen = new Set();
  forEachSeed(runs(24), (seed) => {
    const cluster = started([1, 3, 3, 5][seed % 4], seed);
    const { quiet, members } = cluster;
    const { world } = quiet;
    const random = world.random("deadlines");
    const any = () => members[random.below(members.length)];
    const hasWrongClock = members.length > 1 && random.below(3) === 0;
    if (hasWrongClock) any().process.jumpWall(random.below(2) === 0 ? HOUR_MS : -HOUR_MS);
    for (let round = 0; round < 5; round++) {
      const [key, ttlMs] = [`key${round}`, 1000 * (3 + random.below(6))];
      let earliestMs = world.nowMs + ttlMs;
      const isOneCommand = random.below(2) === 0;
      const lease = isOneCommand
        ? cluster.putWithTtl(any(), key, ttlMs)
        : cluster.grant(any(), ttlMs / 1000);
      let latestMs = world.nowMs + ttlMs;
      if (lease === undefined) continue;
      if (!isOneCommand && cluster.put(any(), key, lease) === null) continue;
      quiet.rest(random.below(2000));
      if (random.below(3) === 0) {
        const calledMs = world.nowMs;
        if (cluster.renew(any(), lease) > 0) earliestMs = calledMs + ttlMs;
        latestMs = world.nowMs + ttlMs;
      }
      const faulty = [members, [quiet.cluster.leader() ?? any()], [any()]][random.below(3)];
      const isFrozen = random.below(2) === 0;
      if (isFrozen) {
        for (const member of faulty) member.pause();
        quiet.rest(random.below(2 * ttlMs));
      } else cluster.restart(faulty, random.below(2 * ttlMs));
      const beganMs = world.nowMs;
      // The request is already waiting when a frozen member continues.
      const resume = () => {
        quiet.rest(1);
        if (isFrozen) for (const member of faulty) member.resume();
      };
      const exists = (random.below(2) === 0 ? cluster.has : cluster.hasInTxn)(any(), key, resume);
      seen.add(exists);
      if (exists === false) expect(world.nowMs).toBeGreaterThanOrEqual(earliestMs);
      // Of two clocks that disagree, the earlier one decides, so a wrong clock may delay the expiry.
      if (exists && !hasWrongClock) expect(beganMs).toBeLessThanOrEqual(latestMs + 1050);
      quiet.rest(3000);
    }
    quiet.until("the agreement of the members", () => quiet.cluster.disagreement() === null);
  });
  expect([seen.has(true), seen.has(false)]).toEqual([true, true]);
});

test.each([HOUR_MS, -HOUR_MS])(
  "a leader whose clock jumps by %i ms keeps to the deadline",
  (byMs) => {
    const { quiet, members, grant, put, has, secondsLeft, restart } = started(3);
    const leader = quiet.cluster.leader();
    const lease = grant(leader, 30);
    put(leader, "k", lease);
    leader.process.jumpWall(byMs);
    // A restart of all members resets the timers of ordinary leases.
    restart(members, 15_000);
    quiet.rest(3000);
    expect(has(leader, "k")).toBe(true);
    expect(secondsLeft(leader, lease)).toBeWithin(5, 13);
    quiet.rest(13_000);
    expect(has(leader, "k")).toBe(false);
  },
);

test("a fast clock expires nothing while only one other member is running", () => {
  const { quiet, members, grant, put, has } = started(3);
  const leader = quiet.cluster.leader();
  put(leader, "k", grant(leader, 30));
  members.find((member) => member !== leader).kill();
  leader.process.jumpWall(HOUR_MS);
  quiet.rest(20_000);
  expect(has(leader, "k")).toBe(true);
});

test("a single member that was suspended expires a key before the next read", () => {
  const { members, grant, put, has } = started(1);
  const [member] = members;
  put(member, "k", grant(member, 30));
  member.process.jumpWall(HOUR_MS);
  expect(has(member, "k")).toBe(false);
});

test("a lease with a deadline ends with its last key, and an ordinary lease does not", () => {
  const { members, grant, txn, put, has, secondsLeft, restart } = started(1);
  const [member] = members;
  const [lease, ordinary] = [grant(member, 600), grant(member, 600, false)];
  txn(member, { success: [putOf("a", lease), putOf("b", lease), putOf("c", ordinary)] });
  txn(member, { success: [putOf("a"), putOf("c")] });
  restart(members, 0);
  // The transaction has checked the lease for its second put before it runs the first.
  txn(member, { success: [putOf("b"), putOf("d", lease)] });
  expect(secondsLeft(member, lease)).toBeGreaterThan(0);
  txn(member, { success: [{ request_delete_range: { key: utf8("d") } }] });
  expect(put(member, "d", lease)).toBeNull();
  put(member, "d");
  expect(secondsLeft(member, lease)).toBe(-1);
  expect(put(member, "e", lease)).toBeNull();
  expect(secondsLeft(member, ordinary)).toBeGreaterThan(0);
  expect([has(member, "a"), has(member, "b")]).toEqual([true, true]);
});

test("a restarted member renews a key by its exact TTL", () => {
  const { members, putWithTtl, renew, restart } = started(1);
  const [member] = members;
  const lease = putWithTtl(member, "k", 60_001);
  restart(members, 0);
  renew(member, lease);
  const { deadlineMs } = member.member.state.lessor.get(lease);
  expect(deadlineMs - member.process.wallMs()).toBeWithin(59_900, 60_003);
});

test("a grant waits for the clock of another member", () => {
  const { quiet, members, grant, secondsLeft } = started(3);
  const leader = quiet.cluster.leader();
  for (const member of members.filter((each) => each !== leader)) {
    member.pause();
    leader.process.setTimer(1500, () => member.resume());
  }
  const id = grant(leader, 600);
  expect(id).toBeDefined();
  expect(secondsLeft(leader, id)).toBeGreaterThan(590);
});

test.each([1, 3])("no write sees a key after its deadline in a cluster of %i", (size) => {
  const { quiet, members, putWithTtl, hasInTxn } = started(size);
  for (let round = 0; round < 6; round++) {
    const member = members[round % size];
    putWithTtl(member, "k", 200);
    expect(hasInTxn(member, "k")).toBe(true);
    quiet.rest(210);
    expect(hasInTxn(member, "k")).toBe(false);
  }
});

test("a write does not see a key whose deadline passed before it was committed", () => {
  const { quiet, members, putWithTtl, hasInTxn } = started(3);
  const leader = quiet.cluster.leader();
  putWithTtl(leader, "earlier", HOUR_MS);
  for (const member of members.filter((each) => each !== leader)) {
    member.pause();
    leader.process.setTimer(300, () => member.resume());
  }
  putWithTtl(leader, "k", 50, () => {
    quiet.rest(150);
    expect(hasInTxn(leader, "k")).toBe(false);
  });
});

test("a mass expiry is split into the same small revisions on all members", () => {
  const { quiet, members, txn, hasInTxn, restart } = started(3);
  const value = new Uint8Array(200_000);
  for (let at = 0; at < 6; at++) {
    txn(members[0], { success: [{ request_put: { key: utf8(`k${at}`), value, ttl_ms: 20_000 } }] });
  }
  restart(members, 30_000);
  quiet.rest(1000);
  expect(txn(members[0], { success: [putOf("other")] }).header.revision).toBe(1 + 6 + 3 + 1);
  expect(hasInTxn(members[1], "k5")).toBe(false);
  quiet.rest(1000);
  expect(quiet.cluster.disagreement()).toBeNull();
});

test("a leader whose followers have stopped appends no expiry and no write with a TTL", () => {
  const { quiet, members, putWithTtl, has } = started(3);
  const leader = members.find(({ member }) => member.node.isLeader());
  const followers = members.filter((member) => member !== leader);
  putWithTtl(leader, "expiring", 100);
  for (const follower of followers) follower.kill();
  quiet.rest(20);
  const lastIndex = leader.member.node.lastIndex();
  const lease = putWithTtl(leader, "waiting", HOUR_MS, () => {
    quiet.rest(700);
    expect(leader.member.node.isLeader()).toBe(true);
    expect(leader.member.node.lastIndex()).toBe(lastIndex);
    for (const follower of followers) follower.start();
  });
  expect(lease).toBeDefined();
  expect(has(leader, "expiring")).toBe(false);
});
