// Tests a whole member from start to stop, also on failing disks: writes that are not on disk are
// never acknowledged.
import { expect } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import {
  type DeleteRangeResponseInit,
  decodeRangeRequest,
  errNoSpace,
  errStopped,
  type RangeResponseInit,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { Membership } from "../../state/cluster/index.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";
import type { Part } from "./part-list.ts";

const { test } = long;

test("Member starts, serves, stops and starts again with everything", () => {
  const world = new MemberWorld().start();
  expect(world.ready).toBe(true);
  const calls = Array.from({ length: 20 }, (_, i) => world.put(`k${i}`, `v${i}`));
  world.run();
  expect(calls.map((call) => call.response?.header?.revision)).toEqual(
    Array.from({ length: 20 }, (_, i) => i + 2),
  );
  world.stop();
  world.start();
  expect(world.ready).toBe(true);
  expect(world.get("k19")).toBe("v19");
  expect(world.member.state.store.revision()).toBe(21);
  // Each start begins a new term.
  expect(world.put("k0").answered).toBe(false);
  world.run();
  expect(world.member.node.term()).toBe(3);
  world.stop();
});

test("Member goes on with what an earlier one had in memory, where the files are as it left them", () => {
  const world = new MemberWorld().start();
  world.put("a", "1");
  world.run();
  const earlier = world.member.state;
  world.stop();
  const next = new MemberWorld({ takeEarlier: () => earlier, disk: world.disk });
  next.start();
  expect([next.get("a"), next.member.state.store.revision()]).toEqual(["1", 2]);
  next.put("a", "2");
  next.run();
  next.stop();
  // The first member's memory is now older than the files.
  const last = new MemberWorld({ takeEarlier: () => earlier, disk: world.disk }).start();
  expect([last.get("a"), last.member.state.store.revision()]).toEqual(["2", 3]);
  last.stop();
});

test("Member stops every part that can be stopped", () => {
  const world = new MemberWorld().start();
  const { state, services, list: _, ...parts } = world.member.parts;
  const stopped = new Set<string>();
  const all = Object.entries({ ...parts, ...services, tokens: state.tokens.shared });
  const stoppable = all.filter(([, part]) => typeof (part as Part | null)?.stop === "function");
  for (const [name, part] of stoppable) {
    const stop = (part as unknown as Required<Part>).stop.bind(part);
    (part as Part).stop = () => {
      stopped.add(name);
      stop();
    };
  }
  world.stop();
  expect(stoppable.map(([name]) => name).filter((name) => !stopped.has(name))).toEqual([]);
  expect(stoppable.length).toBeGreaterThan(15);
});

test("Member says who it is and that it is ready, once", () => {
  const world = new MemberWorld().start();
  const messages = world.logger.messages();
  for (const message of [
    "published local member to cluster through raft",
    "setting up initial cluster version using v3 API",
  ]) {
    expect(messages.filter((each) => each === message).length).toBe(1);
  }
  expect(world.logger.lines.filter(({ level }) => level === "error")).toEqual([]);
  world.stop();
});

test("Member refuses what comes after a stop, and answers what was waiting", () => {
  const world = new MemberWorld().start();
  world.disk.syncMode = "step";
  const waiting = world.put("a");
  let stopped = false;
  world.member.stop(() => {
    stopped = true;
  });
  expect(waiting.error).toBe(errStopped);
  expect(world.put("b").error).toBe(errStopped);
  while (!stopped && world.disk.step());
  expect(stopped).toBe(true);
});

test.each(["finishes", "is stopped"])(
  "Member serves reads during a large delete that %s",
  (ending) => {
    const world = new MemberWorld().start();
    for (let i = 0; i < 9000; i++) {
      world.put(`k${i}`.padEnd(400, "."));
      if (i % 1000 === 0) world.run();
    }
    world.run();
    world.disk.syncMode = "step";
    const { store } = world.member.state;
    const revision = store.revision();
    const call = newTestCall<DeleteRangeResponseInit>();
    const [key, range_end] = [utf8("k"), utf8("l")];
    world.member.services.kv.deleteRange({ key, range_end, prev_kv: false }, call);
    const step = () => world.clock.runNext(world.clock.monotonicMs()) || world.disk.step();
    while (store.isSettled()) step();
    // Without the disk, the entry stops when its batch is full.
    world.clock.advance(1000);
    expect(store.isSettled()).toBe(false);
    const read = newTestCall<RangeResponseInit>();
    const request = { ...decodeRangeRequest(new Uint8Array()), key, range_end };
    world.member.services.kv.range({ ...request, serializable: true, limit: 1 }, read);
    world.clock.advance(1);
    expect(read.response).toMatchObject({ header: { revision }, count: 9000, more: true });
    if (ending === "finishes") {
      while (!call.answered) step();
      expect(call.response?.deleted).toBe(9000);
    }
    world.stop();
    expect(world.member.state.storage.database.volatileRows()).toBe(0);
    const restarted = world.start().member.state.store;
    expect([restarted.revision(), restarted.keyCount()]).toEqual([revision + 1, 0]);
    world.stop();
  },
);

test("Member writes nothing to disk while it is idle", () => {
  const world = new MemberWorld().start();
  world.put("a");
  world.run(2000);
  const before = world.disk.operationCount;
  world.run(600_000);
  expect(world.disk.operationCount).toBe(before);
  world.stop();
});

test("Member acknowledges a write only after its log is synced", () => {
  const world = new MemberWorld().start();
  world.disk.syncMode = "step";
  const call = world.put("a");
  world.clock.advance(20);
  expect(world.disk.outstandingSyncs).toBeGreaterThan(0);
  expect(call.answered).toBe(false);
  world.run();
  expect(call.response).not.toBeNull();
});

test.each([
  ["a sync of the log", { operation: "sync", pathIncludes: ".wal" }],
  ["a write of the log", { operation: "write", pathIncludes: ".wal" }],
] as const)(
  "after %s failed nothing is acknowledged, and the process is told to end",
  (_name, where) => {
    const world = new MemberWorld().start();
    const before = world.put("before");
    world.run();
    expect(before.response).not.toBeNull();
    world.disk.inject({ ...where, effect: { kind: "fail", code: "EIO" } });
    const lost = world.put("lost");
    world.run();
    const later = world.put("later");
    world.run(1000);
    expect(world.failures.map((error) => error.code)).toEqual(["EIO"]);
    expect([lost.response, later.response]).toEqual([null, null]);
    // The process died, but all acknowledged writes are there.
    world.clock.forgetAll();
    world.disk.crash(1);
    world.start();
    expect(world.ready).toBe(true);
    expect(world.get("before")).toBe("v");
  },
);

test.each([
  ["a sync of the database", { operation: "sync", pathIncludes: "/db" }],
  ["a write of the database", { operation: "write", pathIncludes: "/db" }],
] as const)(
  "after %s failed the process is told to end, and the log has what was acknowledged",
  (_name, where) => {
    const world = new MemberWorld().start();
    world.run(1000);
    world.disk.inject({ ...where, effect: { kind: "fail", code: "ENOSPC" } });
    const calls = [world.put("a"), world.put("b")];
    world.run(1000);
    expect(world.failures.map((error) => error.code)).toEqual(["ENOSPC"]);
    expect(calls.every((call) => call.response !== null)).toBe(true);
    world.clock.forgetAll();
    world.disk.crash(2);
    world.start();
    expect(world.get("a")).toBe("v");
    expect(world.get("b")).toBe("v");
  },
);

test.each(["index.cairn", "restart.point", "next.tmp", ".snap", "joining.json"])(
  "Member starts, serves and stops whatever the disk does to %s, which it can do without",
  (pathIncludes) => {
    const world = new MemberWorld({ entriesPerSnapshot: 20 }).start();
    const fillWith = (value: string, ms: number) => {
      for (let i = 0; i < 30; i++) world.put(`k${i}`, value);
      world.run(ms);
    };
    // 50 revisions are enough for a checkpoint of the index.
    for (let i = 0; i < 50; i++) fillWith(`${i}`, 4);
    world.stop();
    const operations = ["open", "read", "write", "sync", "truncate", "rename", "remove"] as const;
    for (const operation of operations) {
      for (const skip of [0, 1]) {
        const effect = { kind: "fail", code: "EIO" } as const;
        world.disk.inject({ operation, pathIncludes, skip, effect });
      }
      world.start();
      expect([operation, world.get("k29")]).toEqual([operation, "49"]);
      fillWith("49", 1500);
      world.stop();
      expect(world.failures).toEqual([]);
    }
  },
);

test("Member restarts on what a crash left at any moment of its first start", () => {
  for (let at = 1; at < 60; at++) {
    const world = new MemberWorld();
    world.disk.crashAfter = world.disk.operationCount + at;
    let cut = false;
    try {
      world.start();
    } catch {
      cut = true;
    }
    if (!cut) break;
    world.clock.forgetAll();
    world.disk.crash(at);
    world.start();
    expect(world.ready).toBe(true);
    const call = world.put("a");
    world.run();
    expect(call.response).not.toBeNull();
  }
});

test("Member with its log cut into segments restarts after many snapshots", () => {
  const world = new MemberWorld({
    entriesPerSnapshot: 50,
    catchupEntries: 10,
    walSegmentBytes: 16_384,
  });
  world.start();
  for (let round = 0; round < 12; round++) {
    for (let i = 0; i < 60; i++) world.put(`k${i}`, `${round} ${"x".repeat(50)}`);
    world.run(1100);
  }
  expect(world.logger.messages()).toContain("purged");
  const segments = world.disk.list("/data/member/wal").filter((name) => name.endsWith(".wal"));
  expect(segments.length).toBeLessThan(8);
  world.clock.forgetAll();
  world.disk.crash(3);
  world.start();
  expect(world.get("k59")).toStartWith("11 ");
  expect(world.member.state.store.revision()).toBe(1 + 12 * 60);
});

test("Member that is stopped before each snapshot is due keeps its log short all the same", () => {
  const world = new MemberWorld({ catchupEntries: 10, walSegmentBytes: 16_384 });
  for (let round = 0; round < 8; round++) {
    world.start();
    for (let i = 0; i < 600; i++) world.put("k", "x".repeat(50));
    world.run();
    world.stop();
  }
  const files = (directory: string, ending: string) =>
    world.disk.list(`/data/member/${directory}`).filter((name) => name.endsWith(ending));
  expect(files("snap", ".snap").length).toBeLessThanOrEqual(5);
  expect(files("wal", ".wal").length).toBeLessThan(8);
});

test("Member writes again although its database calls it a learner (etcd#19557)", () => {
  const world = new MemberWorld().start();
  world.stop();
  const database = openTestDatabase(world.disk, "/data/member/snap/db");
  const membership = new Membership(database);
  const self = membership.member(world.member.memberId)!;
  membership.add({ ...self, isLearner: true });
  database.commitNow();
  database.close();
  world.start();
  const call = world.put("a");
  world.run();
  expect(call.response).not.toBeNull();
  expect(world.member.state.membership.members()).toEqual([self]);
  expect(world.logger.messages()[1]).toStartWith("corrected a member");
  world.stop();
  world.start();
  expect(world.logger.messages().join()).not.toContain("corrected a member");
});

test("Member refuses writes over its quota, also after a restart, until the alarm is gone", () => {
  const world = new MemberWorld({ quotaBytes: 200_000 }).start();
  let refused = false;
  for (let i = 0; i < 300 && !refused; i++) {
    const call = world.put(`k${i}`, "x".repeat(4000));
    world.run();
    if (call.error !== null) {
      expect(call.error).toBe(errNoSpace);
      refused = true;
    }
  }
  expect(refused).toBe(true);
  world.run();
  // The value would fit into the quota, but the alarm forbids all puts.
  const small = world.put("small");
  world.run();
  expect(small.error).toBe(errNoSpace);
  expect(world.logger.messages().filter((text) => text === "alarm raised").length).toBe(1);
  expect(world.get("k0")).not.toBeNull();
  world.stop();
  world.start();
  expect(world.member.state.alarms.list().length).toBe(1);
  const call = world.put("small");
  world.run();
  expect(call.error).toBe(errNoSpace);
});
