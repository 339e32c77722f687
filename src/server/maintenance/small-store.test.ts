// The size of the write-ahead log and of the history of a whole member.
import { expect } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";
import { Member } from "../wiring/member.ts";
import { openFiles } from "../wiring/member-state.ts";

const { test } = long;

const WAL = "/data/member/wal";
const SMALLEST_BYTES = 250_000;

/** Starts a member with the default retention, and writes 6 MB. */
function afterBurst(options = {}) {
  const defaults = { isCatchupAutomatic: true, walSegmentBytes: 64_000_000 };
  const world = new MemberWorld({ ...defaults, ...options }).start();
  for (let count = 0; count < 60; count++) {
    world.put("key", `${count} `.padEnd(100_000, "x"));
    world.run(100);
  }
  return world;
}

function logBytes({ disk }) {
  const files = disk.list(WAL).filter((name) => /\.(wal|tmp)$/.test(name));
  return files.reduce((sum, name) => sum + disk.contents(`${WAL}/${name}`).length, 0);
}

const OCCASIONS = {
  "a stop": (world) => world.stop(),
  "a defragmentation"(world) {
    const call = newTestCall();
    world.member.services.maintenance.defragment({}, call);
    while (call.response === null) world.run();
  },
  "two idle minutes"(world) {
    world.run(60_000);
    world.run(60_000);
  },
};

test.each(Object.keys(OCCASIONS))("a member without peers keeps no log after %s", (occasion) => {
  const world = afterBurst();
  expect(logBytes(world)).toBeGreaterThan(2_000_000);
  OCCASIONS[occasion](world);
  expect(logBytes(world)).toBe(SMALLEST_BYTES);
  world.clock.forgetAll();
  world.disk.crash(1);
  expect(world.start().get("key")).toStartWith("59 ");
});

test.each([0, 1])("a member whose log has shrunk survives the loss of meta page %d", (page) => {
  const world = afterBurst();
  world.put("last", "write");
  world.run(10);
  world.stop();
  const file = world.disk.open("/data/member/snap/db");
  file.writeAt(new Uint8Array(4096), 0, 4096, page * 4096);
  file.close();
  expect(world.start().get("last")).toBe("write");
});

test.each([{ isCatchupAutomatic: false }, { walSegmentsMax: 0 }])(
  "the operator's choice %j keeps the log",
  (options) => {
    const world = afterBurst(options);
    world.stop();
    expect(logBytes(world)).toBeGreaterThan(6_000_000);
  },
);

test("a reader of the log keeps its entries", () => {
  const world = afterBurst();
  const after = world.member.state.stateMachine.appliedIndex() - 1;
  const feed = world.member.openFeed();
  feed.keepFor({ neededAfter: () => after });
  world.stop();
  expect(logBytes(world)).toBeGreaterThan(2_000_000);
});

test("the entries for a learner give way to a small disk", () => {
  const world = afterBurst();
  OCCASIONS["a defragmentation"](world);
  world.disk.capacityBytes = 30_000_000;
  const peer = { peerURLs: ["http://learner:2380"], isLearner: true };
  world.member.services.cluster.memberAdd(peer, newTestCall());
  for (let count = 0; count < 65; count++) {
    world.put("key", "x".repeat(100_000));
    world.run(100);
  }
  expect(world.member.state.store.revision()).toBe(126);
  expect(logBytes(world)).toBeLessThan(8_500_000);
});

test("a member with a learner keeps as much log as its database has", () => {
  const world = afterBurst();
  const { services, state } = world.member;
  const peer = { peerURLs: ["http://learner:2380"], isLearner: true };
  services.cluster.memberAdd(peer, newTestCall());
  world.run();
  for (let count = 0; count < 60; count++) {
    world.put("key", "x".repeat(100_000));
    world.run(100);
  }
  const keptBytes = logBytes(world);
  expect(keptBytes).toBeGreaterThan(8_000_000);
  const compaction = { revision: state.store.revision(), physical: true };
  const call = newTestCall();
  services.kv.compact(compaction, call);
  while (call.response === null) world.run();
  OCCASIONS["a defragmentation"](world);
  expect(logBytes(world)).toBeLessThan(keptBytes);
  expect(state.storage.wal.statistics().segmentCount).toBeLessThanOrEqual(2);
});

test("a member that is stopped right after each write still applies its retention", () => {
  const world = new MemberWorld({ retention: { mode: "periodic", periodMs: 60_000 } });
  for (let minute = 0; minute < 10; minute++) {
    const options = world.options();
    world.member = new Member(options, openFiles(options));
    world.member.start(() => {});
    world.run(0);
    world.put("key");
    world.run(0);
    world.stop();
    world.clock.advance(60_000);
  }
  expect(world.member.state.store.compactRevision()).toBeGreaterThan(5);
});
