import { expect, test } from "bun:test";
import {
  decodePutRequest,
  encodePutRequest,
  GrpcCode,
  type HashResponseInit,
  ProtoWriter,
  type PutResponseInit,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import type { Corruption } from "../../database/index.ts";
import { ENTRY_COMMAND } from "../../raft/index.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";

const BALANCE = "balance=1000";

/** Starts a single member, and flips a bit of a value that is not in its cache. */
function corruptMember(scrubIntervalMs = 0) {
  const causes: Corruption[] = [];
  const onCorruption = (cause: Corruption) => causes.push(cause);
  const world = new MemberWorld({ scrubIntervalMs, onCorruption }).start();
  world.put("account", BALANCE);
  for (let n = 0; n < 30; n++) {
    world.put(`filler-${n}`, "x".repeat(40_000));
    world.run(200);
  }
  const { databasePath } = world.member.state.storage;
  const content = Buffer.from(world.disk.contents(databasePath));
  for (let at = content.indexOf(BALANCE); at >= 0; at = content.indexOf(BALANCE, at + 1)) {
    world.disk.rot(databasePath, at + 8, 8);
  }
  return { world, causes, fileHash: () => Bun.hash(world.disk.contents(databasePath)) };
}

test("an entry that reads a corrupt page is not applied, and nothing is committed after it", () => {
  const { world, causes, fileHash } = corruptMember();
  const { store } = world.member.state;
  const [revision, before] = [store.revision(), fileHash()];
  const writer = new ProtoWriter(64);
  encodePutRequest(writer, { key: utf8("account"), ignore_value: true });
  const call = newTestCall<PutResponseInit>();
  world.member.api.kv.put(decodePutRequest(writer.finish()), call);
  world.put("later");
  world.run(1000);
  expect(call.error?.code).toBe(GrpcCode.DataLoss);
  expect(causes).toHaveLength(1);
  expect(store.revision()).toBe(revision);
  world.stop();
  expect(fileHash()).toBe(before);
});

test("a call that waits for background work fails with the corruption", () => {
  const { world } = corruptMember();
  const call = newTestCall<HashResponseInit>();
  world.member.api.maintenance.hash({}, call);
  world.run(1000);
  expect(call.error?.message).toMatch(/corrupt database file: .*page \d+.*ctl restore/);
  expect(world.get("filler-20")).toHaveLength(40_000);
  world.stop();
});

/** The reads of a member that is not alone wait for all committed entries. */
async function corruptMemberWithLearner(): Promise<MemberWorld> {
  const { world } = corruptMember();
  const learner = { peerURLs: ["http://learner:2380"], isLearner: true };
  world.member.api.cluster.memberAdd(learner, newTestCall());
  await world.settle();
  expect(world.member.state.membership.count()).toBe(2);
  return world;
}

test("a lease that expires after the corruption does not end linearizable reads", async () => {
  const world = await corruptMemberWithLearner();
  const grant = newTestCall();
  world.member.api.lease.leaseGrant({ TTL: 5, ID: 7n }, grant);
  world.run();
  expect(grant.response).toMatchObject({ ID: 7n });
  world.member.api.maintenance.hash({}, newTestCall());
  for (let n = 0; n < 20; n++) world.run(1000);
  expect(world.member.api.health.corruption()).not.toBeNull();
  expect(world.get("filler-20")).toHaveLength(40_000);
  world.stop();
});

test("a linearizable read fails at once if an entry with a change cannot be applied", async () => {
  const world = await corruptMemberWithLearner();
  world.member.api.maintenance.hash({}, newTestCall());
  world.run(1000);
  const { loop, reads, corruption } = world.member.parts;
  loop.proposeAsLeader(ENTRY_COMMAND, utf8("a change"));
  world.run();
  const outcomes: unknown[] = [];
  reads.wait((failure) => outcomes.push(failure));
  world.run();
  expect(outcomes).toEqual([corruption.rejection]);
  world.stop();
});

test("the scrub names a corrupt log record, and the next start does not need its segment", () => {
  const world = new MemberWorld({ scrubIntervalMs: 1000, onCorruption: () => {} }).start();
  world.put("account", BALANCE);
  world.run(200);
  const { walDirectory } = world.options();
  const path = `${walDirectory}/${world.disk.list(walDirectory).find((name) => name.endsWith(".wal"))}`;
  // Every start reads the first batch of the current segment.
  world.disk.rot(path, 100, 1);
  for (let n = 0; n < 10; n++) world.run(1000);
  expect(world.logger.lines.filter(({ level }) => level === "error")).toMatchObject([
    { message: "found corruption in the write-ahead log", fields: { path, offset: 96 } },
  ]);
  expect(world.member.parts.scrubber.corruptLogSegments).toBe(1);
  world.stop();
  expect(world.start().get("account")).toBe(BALANCE);
  world.stop();
});

test("the scrub finds corruption that nobody reads, and the log names the key", () => {
  const { world, causes } = corruptMember(60_000);
  expect(world.member.api.health.corruption()).toBeNull();
  for (let n = 0; n < 100; n++) world.run(1000);
  expect(causes).toHaveLength(1);
  expect(world.member.api.health.corruption()).toContain("does not match its checksum");
  expect(JSON.stringify(world.logger.lines, (_, v) => (typeof v === "bigint" ? 0 : v))).toContain(
    '"keys":["account"',
  );
  world.stop();
});
