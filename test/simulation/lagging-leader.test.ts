// Followers can apply and acknowledge a change while the leader still syncs it. The next request must see that change.
import { expect, test } from "bun:test";
import {
  errBadLeaderTransferee,
  errLearnerNotReady,
  errMemberNotFound,
} from "../../src/api/index.ts";
import { ClientCall } from "./client-call.ts";
import { MembershipChanges } from "./membership-changes.ts";
import { QuietCluster } from "./quiet-cluster.ts";
import { sendRequest } from "./wire.ts";

/** Shorter than the election timeout, so that the leader stays. */
const STALL_MS = 400;

function started() {
  const options = { electionTimeoutMs: 1000, heartbeatIntervalMs: 100, strictReconfigCheck: false };
  const quiet = new QuietCluster(3, options);
  quiet.start();
  quiet.rest(1000);
  const { cluster } = quiet;
  const leader = cluster.leader();
  const follower = cluster.members.find((each) => each !== leader);
  const joiner = cluster.addMachine({ kind: "new", initialCluster: "" });
  const send = (member, method, fields) => {
    let outcome;
    const call = new ClientCall((response, error) => {
      outcome = { response, error };
    });
    member.process.input(0, () => sendRequest(member.member.api, method, fields, call));
    quiet.until(`${method} is answered`, () => outcome !== undefined);
    return outcome;
  };
  const sendAheadOfLeader = (method, fields) => {
    leader.disk.stall(STALL_MS);
    const { response, error } = send(follower, method, fields);
    expect(error).toBeNull();
    expect(leader.member.node.appliedIndex()).toBeLessThan(follower.member.node.appliedIndex());
    return response;
  };
  const learner = { peerURLs: [joiner.peerUrl], isLearner: true };
  const startJoiner = () => {
    new MembershipChanges(quiet.world, cluster).begin(joiner);
    quiet.until("the learner is ready", () => joiner.isReady);
    quiet.rest(1000);
  };
  return { leader, follower, learner, send, sendAheadOfLeader, startJoiner };
}

test.each(["leader", "follower"])("the %s finds a learner that was just added", (role) => {
  const world = started();
  const { ID } = world.sendAheadOfLeader("MemberAdd", world.learner).member;
  expect(world.send(world[role], "MemberPromote", { ID }).error).toEqual(errLearnerNotReady);
});

test("a learner that was just removed is not found", () => {
  const { leader, learner, send, sendAheadOfLeader } = started();
  const { ID } = send(leader, "MemberAdd", learner).response.member;
  sendAheadOfLeader("MemberRemove", { ID });
  expect(send(leader, "MemberPromote", { ID }).error).toEqual(errMemberNotFound);
});

test("leadership moves to a member that was just promoted", () => {
  const { leader, learner, send, sendAheadOfLeader, startJoiner } = started();
  const { ID } = send(leader, "MemberAdd", learner).response.member;
  startJoiner();
  expect(send(leader, "MoveLeader", { targetID: ID }).error).toEqual(errBadLeaderTransferee);
  sendAheadOfLeader("MemberPromote", { ID });
  expect(send(leader, "MoveLeader", { targetID: ID }).error).toBeNull();
});

test("leadership moves to a follower that has not applied the last change", () => {
  const { leader, follower, learner, send } = started();
  follower.disk.stall(STALL_MS);
  send(leader, "MemberAdd", learner);
  expect(send(leader, "MoveLeader", { targetID: follower.memberId }).error).toBeNull();
});

test("a lease that was just granted has its TTL", () => {
  const { follower, send, sendAheadOfLeader } = started();
  sendAheadOfLeader("LeaseGrant", { ID: 1n, TTL: 60 });
  expect(send(follower, "LeaseTimeToLive", { ID: 1n }).response.grantedTTL).toBe(60);
});
