// The rules for expiry have their own tests. These check that a whole member is connected to each of them.
import { expect, test } from "bun:test";
import { AlarmRequestAlarmAction, AlarmType } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { errorOf, send } from "../quotas/testing/writes.ts";
import { prepare, request } from "../restore/testing/prepared-restore.ts";
import { secured } from "../testing/auth-world.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall, TestStream } from "../testing/test-call.ts";
import { Renewals } from "./testing/lease-members.ts";

function withExpiringKey() {
  const world = new MemberWorld().start();
  expect(errorOf(world, send(world, "put", { key: utf8("a"), ttl_ms: 2000 }))).toBeNull();
  return world;
}

function grant(world) {
  expect(errorOf(world, send(world, "leaseGrant", { ID: 7n, TTL: 2 }))).toBeNull();
}

/** Lets the member commit further entries, but not apply them, as if they waited for the archive. */
function holdEntries({ member }) {
  const index = member.state.node.appliedIndex();
  member.parts.fence.owner = { applyLimit: () => index, isOwner: () => true };
}

test("a write waits if a deadline has passed by the leader's clock and the cluster's time is unknown", () => {
  const world = withExpiringKey();
  const { clusterClock, loop } = world.member.parts;
  clusterClock.source = {
    nowMs: () => world.clock.wallMs(),
    earliestMs: () => Number.NaN,
    latestMs: () => Number.NaN,
  };
  world.run(3000);
  const put = world.put("b");
  world.run();
  expect(put.answered).toBe(false);
  clusterClock.source = null;
  loop.proposeHeldSoon();
  expect([errorOf(world, put), world.get("a")]).toEqual([null, null]);
});

test("the first read after a pause does not see a key that expired during it", () => {
  const world = withExpiringKey();
  world.clock.stand(5000);
  expect(world.get("a")).toBeNull();
});

test("no deadline passes during a CORRUPT alarm, which would reject the expiry", () => {
  const world = withExpiringKey();
  const { services, state, parts } = world.member;
  const call = newTestCall();
  const action = AlarmRequestAlarmAction.ACTIVATE;
  services.maintenance.alarm({ action, memberID: 99n, alarm: AlarmType.CORRUPT }, call);
  expect(errorOf(world, call)).toBeNull();
  world.run(5000);
  expect(state.lessor.nextDeadlineMs).toBeLessThan(world.clock.wallMs());
  expect(parts.deadlines.hasPassed(state.lessor.nextDeadlineMs)).toBe(false);
});

test("a lease that is granted after a live restore expires", async () => {
  const { world, id } = await prepare();
  await request(world, { action: "commit", id, withUsers: false });
  await world.settle();
  expect(world.get("a")).toBe("old");
  grant(world);
  world.run(5000);
  expect(world.member.state.lessor.has(7n)).toBe(false);
});

test.each([true, false])(
  "leases wait for a stalled state machine if logins do (auth: %p)",
  (isOn) => {
    const world = secured();
    const { lease } = world.member.services;
    const root = { token: world.login("root", "secret") };
    world.call((call) => lease.leaseGrant({ ID: 7n, TTL: 2 }, call), root);
    if (!isOn) world.call((call) => world.auth.authDisable({}, call), root);
    holdEntries(world);
    world.put("a/1", "v", root.token);
    world.run(5000);
    expect(world.member.parts.leaseExpiry.expiredCount).toBe(isOn ? 0 : 1);
  },
);

test("a single member promises nothing for a lease whose grant waits for the archive", () => {
  const world = new MemberWorld().start();
  const { node } = world.member.state;
  holdEntries(world);
  send(world, "leaseGrant", { ID: 7n, TTL: 60 });
  world.run();
  expect(node.commit()).toBeGreaterThan(node.appliedIndex());
  const requests = new Renewals();
  const stream = new TestStream(Infinity);
  world.member.services.lease.leaseKeepAlive(requests, stream);
  requests.send(7n);
  world.run();
  expect(stream.messages.filter(({ TTL }) => TTL > 0)).toEqual([]);
  world.member.parts.fence.owner = null;
  requests.send(7n);
  world.run();
  expect(stream.messages.at(-1).TTL).toBe(60);
});

test("a member that is stopping revokes no lease, because its clients can no longer renew", () => {
  const world = new MemberWorld().start();
  grant(world);
  world.member.handOver(() => {});
  world.run(5000);
  expect(world.member.state.lessor.has(7n)).toBe(true);
});
