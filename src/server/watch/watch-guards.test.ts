// Checks that watch streams are connected to the guards of memory, history and permissions.
import { expect, spyOn, test } from "bun:test";
import { errCompacted, errMemoryLimit } from "../../api/index.ts";
import { STEP_UNITS } from "../../base/budget.ts";
import { utf8 } from "../../base/bytes.ts";
import { WINDOW_EVENTS_MAX } from "../../mvcc/watch/event-window.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { FakeWatchCall, WatchFixture } from "./testing/watch-fixture.ts";
import { HISTORY_PIN_MS_MAX } from "./watch-limits.ts";

const ALL_KEYS = { key: utf8("k"), range_end: utf8("l") };
const KEYS = Array.from({ length: WINDOW_EVENTS_MAX + 1 }, (_, index) =>
  utf8(`k${10_000 + index}`),
);
const LARGE_WRITE = KEYS.map((key) => ({ key, value: new Uint8Array(100) }));
const LARGE_DELETE = KEYS.map((key) => ({ key }));

test("a member without memory creates no watcher", () => {
  const { member } = new MemberWorld().start();
  spyOn(member.parts.memory, "refuse").mockReturnValue(errMemoryLimit);
  const call = new FakeWatchCall();
  member.services.watch.watch(call, call);
  call.request({ create_request: ALL_KEYS });
  expect(call.take()).toMatchObject([
    { canceled: true, cancel_reason: expect.stringContaining(errMemoryLimit.message) },
  ]);
});

test("a watcher is canceled if its response must be built whole and there is no memory for it", () => {
  const fixture = new WatchFixture({ refuseAnswer: () => errMemoryLimit });
  fixture.commit(LARGE_WRITE);
  const call = fixture.open();
  call.sendPart = undefined;
  call.request({ create_request: { ...ALL_KEYS, prev_kv: true } });
  fixture.commit(LARGE_DELETE);
  fixture.settle();
  expect(call.take().map(({ cancel_reason }) => cancel_reason)).toEqual([
    "",
    expect.stringContaining("too large"),
  ]);
});

test("a client that does not read delays a compaction only for a limited time", () => {
  const fixture = new WatchFixture();
  fixture.commit(LARGE_WRITE);
  const call = fixture.open(1000);
  call.request({ create_request: { ...ALL_KEYS, prev_kv: true } });
  call.reading = false;
  fixture.commit(LARGE_DELETE);
  fixture.settle();
  fixture.source.compact(3);
  fixture.advance(HISTORY_PIN_MS_MAX - 1);
  expect(fixture.source.pinCount).toBe(1);
  fixture.advance(1);
  expect(fixture.source.pinCount).toBe(0);
  call.drainAll();
  fixture.settle();
  expect(call.error).toBe(errCompacted);
});

test("events wait for a review of permissions that takes several turns, and are then sent", () => {
  const fixture = new WatchFixture();
  const call = fixture.open();
  for (const key of KEYS.slice(0, STEP_UNITS)) call.request({ create_request: { key } });
  fixture.settle();
  call.take();
  fixture.server.review(null);
  fixture.commit(LARGE_WRITE.slice(0, 1));
  expect(call.take()).toEqual([]);
  fixture.settle();
  expect(call.take().map(({ events }) => events.length)).toEqual([1]);
});

test("a watcher catches up in responses of the size that the memory allows, with whole revisions", () => {
  const fixture = new WatchFixture();
  fixture.hub.limitCatchUp(() => 1000);
  const value = new Uint8Array(800);
  for (const count of [1, 1, 3, 1])
    fixture.commit(KEYS.slice(0, count).map((key) => ({ key, value })));
  const call = fixture.open();
  call.request({ create_request: { ...ALL_KEYS, start_revision: 1 } });
  fixture.settle();
  expect(call.take().map(({ events }) => events.length)).toEqual([0, 2, 3, 1]);
});
