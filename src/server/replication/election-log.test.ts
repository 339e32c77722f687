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
