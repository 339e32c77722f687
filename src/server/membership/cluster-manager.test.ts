import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { ClusterManager } from "./cluster-manager.ts";
import { ReconfigurationGuard } from "./reconfiguration-guard.ts";

/** Returns the first step by which a leader shrinks three voters to two. The first one's disk may be hung. */
function firstStep(leader, isHung) {
  const clock = new SimClock(0);
  const members = [1n, 2n, 3n].map((id) => ({
    id,
    name: `m${id}`,
    peerUrls: [`http://m${id}:2380`],
    isLearner: false,
  }));
  const membership = {
    members: () => members,
    count: () => members.length,
    settings: { clusterSize: () => 2 },
  };
  const steps = [];
  const raft = {
    term: 1,
    commit: 10,
    termStartIndex: 1,
    transferTarget: 0n,
    configuration: { learners: [] },
    matchOf: () => 10,
    isKeepingUp: (id) => id !== 1n || !isHung,
    transferLeadership: (id) => steps.push(`transfer to ${id}`),
    proposeMembershipChange: ({ kind, member }) => steps.push(`${kind} ${member}`),
  };
  const node = {
    raft,
    memberId: leader,
    onLeadership: (listener) => listener({ leader, term: 1 }),
    isLeader: () => true,
    term: () => 1,
    appliedIndex: () => 10,
    lastIndex: () => 11,
  };
  const body = utf8(JSON.stringify({ appliedIndex: 10, isStopping: false }));
  const transport = {
    activeSinceMs: () => 0,
    request: (_id, _name, _body, _timeoutMs, done) => done({ status: 0, body }),
  };
  new ClusterManager({
    node,
    membership,
    transport,
    clock,
    guard: new ReconfigurationGuard({ membership, isStrict: true }),
    logger: new RecordingLogger(),
    peerRequests: { register() {} },
    wake() {},
  }).begin(3);
  clock.advance(1);
  return steps[0];
}

test("a voter is not removed if the quorum would then need one whose disk is hung", () => {
  expect([firstStep(2n, false), firstStep(2n, true)]).toEqual(["remove 3", undefined]);
});

test("a leader that must leave does not hand over to a voter whose disk is hung", () => {
  expect([firstStep(3n, false), firstStep(3n, true)]).toEqual(["transfer to 1", "transfer to 2"]);
});
