// Tests who is told of a commit if the commit index otherwise waits for the next entries.
import { expect, test } from "bun:test";
import { TestCluster } from "./testing/test-cluster.ts";
import { accepted } from "./testing/test-messages.ts";

/** Returns a leader that has committed entry 2 with member 2. Member 3 has not acknowledged it yet. */
function afterCommit() {
  const cluster = TestCluster.of(3, { commitsWait: true });
  const leader = cluster.elect(1);
  cluster.passes = ({ from }) => from !== 3n;
  leader.propose("a");
  cluster.settle();
  const sent = () => leader.settle().map(({ kind, to, commit }) => `${kind} ${to} ${commit}`);
  return {
    cluster,
    leader,
    sent,
    commits: () => [1, 2, 3].map((id) => cluster.at(id).status.commit),
  };
}

test("a notice is a heartbeat for a follower that has the entry, and an append for the others", () => {
  const { leader, sent, commits } = afterCommit();
  expect(commits()).toEqual([2, 1, 1]);
  expect([1, 2, 2].map((since) => leader.raft.tellCommits(since))).toEqual([false, true, false]);
  expect(sent()).toEqual(["heartbeat 2 2", "append 3 2"]);
});

test("a notice counts as sent although another follower cannot get one", () => {
  const cluster = TestCluster.of(3, { commitsWait: true, inflightMessagesMax: 1 });
  const leader = cluster.elect(1);
  cluster.isolate(3);
  leader.propose("a");
  cluster.settle();
  expect([2, 2].map((since) => leader.raft.tellCommits(since))).toEqual([true, false]);
});

test("each follower can be told as soon as it has acknowledged the entry", () => {
  const { leader, sent } = afterCommit();
  const tell = () => [leader.raft.tellAcknowledgedCommits(), ...sent()];
  expect([tell(), tell()]).toEqual([[true, "heartbeat 2 2"], [false]]);
  leader.raft.step(accepted({ from: 3, term: 1, index: 2 }));
  expect(tell()).toEqual([true, "heartbeat 3 2"]);
});

test.each([
  ["proposes", (member) => member.propose("b"), [3, 3, 2]],
  ["reads", (member) => member.raft.readIndex(1), [2, 2, 1]],
])("a follower that %s is told at once, but only of that commit", (_, request, expected) => {
  const { cluster, leader, commits } = afterCommit();
  request(cluster.at(2));
  cluster.settle();
  expect(commits()).toEqual(expected);
  leader.propose("c");
  cluster.settle();
  expect(commits()[1]).toBe(expected[1]);
});

test("a follower that reads is told of a commit that it has not acknowledged yet", () => {
  const { cluster, leader, commits } = afterCommit();
  leader.raft.step({ kind: "read-index", from: 3n, to: 1n, term: 0, id: 1 });
  cluster.settle();
  expect(commits()[2]).toBe(2);
});
