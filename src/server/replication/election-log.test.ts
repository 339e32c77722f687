import { expect, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { ElectionLog } from "./election-log.ts";

test("ElectionLog writes each change of role and leader once, in etcd's words", () => {
  const logger = new RecordingLogger();
  const log = new ElectionLog(logger, 0xan);
  const states = [
    ["follower", 2, 0xbn],
    ["follower", 2, 0xbn],
    ["follower", 3, 0xcn],
    ["pre-candidate", 3, 0n],
    ["candidate", 4, 0n],
    ["candidate", 5, 0n],
    ["leader", 5, 0xan],
  ];
  for (const [role, term, leader] of states) log.note({ role, term, leader });
  expect(logger.messages()).toEqual([
    "a became follower at term 2",
    "raft.node: a elected leader b at term 2",
    "a became follower at term 3",
    "raft.node: a changed leader from b to c at term 3",
    "a is starting a new election at term 3",
    "a became pre-candidate at term 3",
    "raft.node: a lost leader c at term 3",
    "a became candidate at term 4",
    "a is starting a new election at term 4",
    "a became candidate at term 5",
    "a became leader at term 5",
    "raft.node: a elected leader a at term 5",
  ]);
});

test("a single member logs its election both as etcd and as earlier releases do", () => {
  const { logger, member } = new MemberWorld().start();
  expect(logger.messages()).toContain(`${member.memberId.toString(16)} became leader at term 2`);
  expect(logger.messages()).toContain("elected leader");
});

test.each([
  ["follower 0 0", "follower 0 0", []],
  ["follower 2 0", "follower 2 3", ["raft.node: a elected leader 3 at term 2"]],
  ["candidate 2 0", "follower 2 0", ["a became follower at term 2"]],
  [
    "pre-candidate 2 0",
    "pre-candidate 3 0",
    ["a is starting a new election at term 3", "a became pre-candidate at term 3"],
  ],
  [
    "follower 2 0",
    "leader 3 0",
    ["a is starting a new election at term 2", "a became leader at term 3"],
  ],
])(
  "the change of role, term and leader from %p to %p is logged as %j",
  (before, after, messages) => {
    const logger = new RecordingLogger();
    const log = new ElectionLog(logger, 0xan);
    const lines = ["follower 0 0", before, after].map((state) => {
      const [role, term, leader] = state.split(" ");
      log.note({ role, term: Number(term), leader: BigInt(leader) });
      return logger.lines.splice(0);
    });
    expect([lines[0], lines[2]]).toEqual([
      [],
      messages.map((message) => ({ level: "info", message, fields: { logger: "raft" } })),
    ]);
  },
);
