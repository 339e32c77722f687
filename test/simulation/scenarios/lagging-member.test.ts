// A change can be acknowledged while one member, even the leader, still syncs it. The next request must see that change.
import { expect, test } from "bun:test";
import {
  errBadLeaderTransferee,
  errLearnerNotReady,
  errMemberNotEnoughStarted,
  errMemberNotFound,
  errNotLeader,
  errStopped,
  errUnhealthy,
} from "../../../src/api/index.ts";
import { ClientCall } from "../clients/client-call.ts";
import { MembershipChanges } from "../clients/membership-changes.ts";
import { sendRequest } from "../clients/wire.ts";
import { QuietCluster } from "./quiet-cluster.ts";

/** Shorter than the election timeout, so that the leader stays. */
const STALL_MS = 400;

function started(strictReconfigCheck = false) {
  const options = { electionTimeoutMs: 1000, heartbeatIntervalMs: 100, strictReconfigCheck };
  const quiet = new QuietCluster(3, options);
  quiet.start();
  // The strict checks only count connections that are five seconds old.
  quiet.rest(6000);
  const { cluster } = quiet;
  const leader = cluster.leader();
  const [follower, other] = cluster.members.filter((each) => each !== leader);
  const joiner = cluster.addMachine({ kind: "new", initialCluster: "" });
  const send = (member, method, fields) => {
    let outcome;
    const sentMs = quiet.world.nowMs;
    const call = new ClientCall((response, error) => {
      outcome = { response, error, tookMs: quiet.world.nowMs - sentMs };
    });
    member.process.input(0, () => sendRequest(member.member.api, method, fields, call));
    quiet.until(`${method} is answered`, () => outcome !== undefined);
    return outcome;
  };
  const sendAheadOf = (lagging, method, fields) => {
    const called = lagging === leader ? follower : leader;
    lagging.disk.stall(STALL_MS);
    const { response, error } = send(called, method, fields);
    expect(error).toBeNull();
    expect(lagging.member.node.appliedIndex()).toBeLessThan(called.member.node.appliedIndex());
    return response;
  };
  const learner = { peerURLs: [joiner.peerUrl], isLearner: true };
  const startJoiner = () => {
    new MembershipChanges(quiet.world, cluster).begin(joiner);
    quiet.until("the learner is ready", () => joiner.isReady);
    quiet.rest(1000);
  };
  return { quiet, leader, follower, other, learner, send, sendAheadOf, startJoiner };
}

test.each(["leader", "follower"])("the %s finds a learner that was just added", (role) => {
  const world = started();
  const { ID } = world.sendAheadOf(world.leader, "MemberAdd", world.learner).member;
  expect(world.send(world[role], "MemberPromote", { ID }).error).toEqual(errLearnerNotReady);
});

test("a learner that was just removed is not found", () => {
  const { leader, learner, send, sendAheadOf } = started();
  const { ID } = send(leader, "MemberAdd", learner).response.member;
  sendAheadOf(leader, "MemberRemove", { ID });
  expect(send(leader, "MemberPromote", { ID }).error).toEqual(errMemberNotFound);
});

test("leadership moves to a member that was just promoted", () => {
  const { leader, learner, send, sendAheadOf, startJoiner } = started();
  const { ID } = send(leader, "MemberAdd", learner).response.member;
  startJoiner();
  expect(send(leader, "MoveLeader", { targetID: ID }).error).toEqual(errBadLeaderTransferee);
  sendAheadOf(leader, "MemberPromote", { ID });
  expect(send(leader, "MoveLeader", { targetID: ID }).error).toBeNull();
});

test("leadership moves to a follower that has not applied the last change", () => {
  const { leader, follower, learner, send } = started();
  follower.disk.stall(STALL_MS);
  send(leader, "MemberAdd", learner);
  expect(send(leader, "MoveLeader", { targetID: follower.memberId }).error).toBeNull();
});

test("a lease that was just granted has its TTL", () => {
  const { leader, follower, send, sendAheadOf } = started();
  sendAheadOf(leader, "LeaseGrant", { ID: 1n, TTL: 60 });
  expect(send(follower, "LeaseTimeToLive", { ID: 1n }).response.grantedTTL).toBe(60);
});

const voterAt = (host) => ({ peerURLs: [`http://${host}.test:2380`] });

test("a lagging follower refuses the changes that would cost the quorum", () => {
  for (const method of ["MemberAdd", "MemberRemove"]) {
    const { quiet, leader, follower, other, send, sendAheadOf } = started(true);
    expect(send(leader, "MemberAdd", voterAt("x")).error).toBeNull();
    quiet.rest(500);
    sendAheadOf(follower, "MemberAdd", voterAt("y"));
    const request = method === "MemberAdd" ? voterAt("z") : { ID: other.memberId };
    expect(send(follower, method, request).error).toEqual(errMemberNotEnoughStarted);
  }
});

test("a lagging member adds the URL of a learner that was just removed", () => {
  const { leader, learner, send, sendAheadOf } = started();
  const { ID } = send(leader, "MemberAdd", learner).response.member;
  sendAheadOf(leader, "MemberRemove", { ID });
  expect(send(leader, "MemberAdd", learner).error).toBeNull();
});

test("a leader whose disk hangs hands over without a wait", () => {
  const { leader, follower, send } = started();
  leader.disk.stall(20_000);
  send(follower, "LeaseGrant", { ID: 1n, TTL: 60 });
  const { error, tookMs } = send(leader, "MoveLeader", { targetID: follower.memberId });
  expect([error, tookMs < STALL_MS]).toEqual([null, true]);
});

test("a follower whose disk hangs says without a wait that it does not lead", () => {
  const { leader, follower, send, sendAheadOf } = started();
  sendAheadOf(follower, "LeaseGrant", { ID: 1n, TTL: 60 });
  const { error, tookMs } = send(follower, "MoveLeader", { targetID: leader.memberId + 1n });
  expect([error, tookMs < STALL_MS / 2]).toEqual([errNotLeader, true]);
});

test("without a quorum, a change is refused within a second, and at once without a leader", () => {
  const { quiet, leader, follower, other, learner, send } = started(true);
  for (const member of [follower, other]) member.kill();
  const early = send(leader, "MemberAdd", learner);
  expect([early.error, early.tookMs < 1100]).toEqual([errUnhealthy, true]);
  quiet.until("the leader steps down", () => quiet.cluster.leader() === null);
  const late = send(leader, "MemberAdd", learner);
  expect([late.error, late.tookMs < 100]).toEqual([errUnhealthy, true]);
});

test("a change that waits for the leader is not proposed once its member stops", () => {
  const { quiet, leader, follower, learner, sendAheadOf } = started();
  sendAheadOf(follower, "LeaseGrant", { ID: 1n, TTL: 60 });
  const errors = [];
  const call = new ClientCall((_, error) => errors.push(error));
  follower.process.input(0, () => {
    sendRequest(follower.member.api, "MemberAdd", learner, call);
    follower.member.parts.reads.stop();
  });
  quiet.rest(2000);
  expect([errors, leader.member.state.membership.count()]).toEqual([[errStopped], 3]);
});
