import { expect, mock, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { LeaseTrust } from "./lease-trust.ts";

function setup() {
  const clock = new SimClock();
  const logger = new RecordingLogger();
  const obstacles = {};
  const raft = { role: "leader", configuration: { voters: [1n, 2n, 3n] }, allowLease: mock() };
  const node = { memberId: 1n, raft, isLeader: () => raft.role === "leader" };
  const transport = { leaseObstacle: (id) => obstacles[id.toString()] ?? null };
  const trust = new LeaseTrust({ node, transport, clock, logger, patienceMs: 1000 });
  const linesWithin = (ms) => {
    trust.tick();
    clock.stand(ms);
    trust.tick();
    return logger.lines.splice(0);
  };
  return { raft, obstacles, linesWithin };
}

test("the lease is not trusted until a leader has checked its voters", () => {
  const { raft, linesWithin } = setup();
  raft.role = "follower";
  linesWithin(0);
  expect(raft.allowLease.mock.calls).toEqual([[false]]);
});

test("a leader logs the first voter with an obstacle once that has persisted", () => {
  const { raft, obstacles, linesWithin } = setup();
  const suspendedBy = (id) => ({
    level: "warn",
    message: "suspended lease-based reads because a member may not honor the leader's lease",
    fields: { "local-member-id": 1n, "remote-peer-id": id, error: "old" },
  });
  expect(linesWithin(1000)).toEqual([]);
  Object.assign(obstacles, { 2: "old", 3: "old" });
  expect([999, 1, 1000].map(linesWithin)).toEqual([[], [suspendedBy("2")], []]);
  obstacles[2] = null;
  expect(linesWithin(1000)).toEqual([suspendedBy("3")]);
  obstacles[3] = null;
  linesWithin(0);
  raft.role = "follower";
  expect(linesWithin(1000)).toEqual([]);
  raft.role = "leader";
  expect(linesWithin(0)).toMatchObject([{ message: "resumed lease-based reads" }]);
});
