import { expect, test } from "bun:test";
import { AlarmType, errNoSpace, errStopped, errTimeout } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { FIXED_SETTINGS } from "../maintenance/member-settings.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";
import { errorOf, fill, hasAlarm, send, VALUE } from "./testing/writes.ts";

const QUOTA_BYTES = 500_000;

const start = (extra = {}) =>
  new MemberWorld({ quotaBytes: QUOTA_BYTES, compactsWhenFull: true, ...extra }).start();

const PUT = { key: utf8("key"), value: utf8(VALUE) };
const REWRITE = { key: utf8("key"), ignore_value: true };

test.each([
  ["puts", "put", PUT],
  ["transactions", "txn", { success: [{ request_put: PUT }] }],
  ["puts with ignore_value", "put", REWRITE],
  ["transactions with ignore_value", "txn", { success: [{ request_put: REWRITE }] }],
])("history gives way to concurrent %s", (_, method, request) => {
  const world = start();
  const { store } = world.member.state;
  errorOf(world, send(world, "put", PUT));
  for (let round = 0; round < 25; round++) {
    const calls = Array.from({ length: 4 }, () => send(world, method, request));
    for (const call of calls) expect(errorOf(world, call)).toBeNull();
  }
  expect([store.revision(), store.keyCount(), world.get("key")]).toEqual([102, 1, VALUE]);
  expect(store.revision() - store.compactRevision()).toBeGreaterThan(8);
  const lines = world.logger.lines.filter(({ message }) => message.includes("--compact-when-full"));
  expect(lines.length).toBeGreaterThan(3);
  expect(world.member.parts.reclaimer.compactionCount).toBe(lines.length);
});

test("the first compaction comes at the quota, and keeps the newer half", () => {
  const world = start();
  const { store } = world.member.state;
  while (store.compactRevision() < 0) expect(errorOf(world, world.put("key", VALUE))).toBeNull();
  expect(store.revision() * VALUE.length).toBeGreaterThan(0.9 * QUOTA_BYTES);
  expect(store.compactRevision()).toBe(Math.floor(store.revision() / 2));
});

test("live data raises the alarm, and a small deletion disarms it without a further write", () => {
  const world = start();
  expect(fill(world, (i) => `key${100 + i}`)).toBe(errNoSpace);
  world.run(20_000);
  expect(hasAlarm(world)).toBe(true);
  expect(errorOf(world, world.put("other", VALUE))).toBe(errNoSpace);
  send(world, "deleteRange", { key: utf8("key100"), range_end: utf8("key102") });
  for (let round = 0; round < 10; round++) world.run();
  expect(hasAlarm(world)).toBe(false);
  expect(errorOf(world, world.put("other", VALUE))).toBeNull();
});

test("deleting small keys that are scattered over all pages makes room", () => {
  const world = start({ quotaBytes: 200_000 });
  const value = "v".repeat(300);
  for (let round = 0; round < 200 && !hasAlarm(world); round++) {
    const calls = Array.from({ length: 10 }, (_, i) => world.put(`${i % 5}/${round}/${i}`, value));
    for (const call of calls) errorOf(world, call);
  }
  expect(hasAlarm(world)).toBe(true);
  errorOf(world, send(world, "deleteRange", { key: utf8("0"), range_end: utf8("1") }));
  expect(errorOf(world, world.put("key", "v".repeat(10_000)))).toBeNull();
});

test("the tombstones of the latest revision do not keep an empty store full", () => {
  const world = start();
  expect(fill(world, (i) => `k${i}${VALUE}`, "")).toBe(errNoSpace);
  errorOf(world, send(world, "deleteRange", { key: utf8("k"), range_end: utf8("l") }));
  for (let i = 0; i < 10; i++) expect(errorOf(world, world.put(`new${i}`, VALUE))).toBeNull();
});

test("a store that history has filled accepts the first write after a start with the setting", () => {
  const world = start({ compactsWhenFull: false });
  expect(fill(world, () => "key")).toBe(errNoSpace);
  world.run(20_000);
  expect([hasAlarm(world), world.member.state.store.compactRevision()]).toEqual([true, -1]);
  world.stop();
  world.extra.compactsWhenFull = true;
  world.start();
  expect(errorOf(world, send(world, "leaseGrant", { TTL: 60 }))).toBeNull();
  expect(errorOf(world, world.put("key", VALUE))).toBeNull();
});

test("turning the setting on at run time repairs a full store, and keeps out release 0.4.0", () => {
  const settings = {
    ...FIXED_SETTINGS,
    known: [{ name: "compact-when-full" }],
    read: (values) => ({ compactsWhenFull: values.size > 0, retention: { mode: "off" } }),
  };
  const world = start({ compactsWhenFull: false, settings });
  expect(fill(world, () => "key")).toBe(errNoSpace);
  const call = newTestCall();
  world.member.services.settings.settingSet({ name: "compact-when-full", value: "true" }, call);
  expect(errorOf(world, call)).toBeNull();
  expect(errorOf(world, world.put("key", VALUE))).toBeNull();
  expect(world.member.state.membership.neededRelease.get().version).toBe("0.5.0");
});

test("the alarm of a member that is gone is disarmed", () => {
  const world = start();
  world.member.state.alarms.activate(99n, AlarmType.NOSPACE);
  expect(errorOf(world, send(world, "leaseGrant", { TTL: 60 }))).toBeNull();
});

test("a write that is larger than the quota costs no history and stops no other write", () => {
  const world = start();
  errorOf(world, world.put("key"));
  expect(errorOf(world, world.put("key", "v".repeat(QUOTA_BYTES)))).toBe(errNoSpace);
  expect(errorOf(world, world.put("key"))).toBeNull();
  expect(world.member.state.store.compactRevision()).toBe(-1);
});

test("a waiting write ends at its timeout, or when the member stops", () => {
  const world = start();
  world.member.state.store.pinHistory();
  expect(fill(world, () => "key")).toBe(errTimeout);
  expect(hasAlarm(world)).toBe(false);
  const call = world.put("key", VALUE);
  world.stop();
  expect(call.error).toBe(errStopped);
});

test("the alarm of a connected peer is left to that peer", () => {
  const world = start();
  world.member.options.transport.activeSinceMs = () => 0;
  world.member.state.alarms.activate(99n, AlarmType.NOSPACE);
  expect(errorOf(world, world.put("key"))).toBe(errNoSpace);
  world.run(1000);
  expect(hasAlarm(world)).toBe(true);
});

test("a slow watcher does not delay the compaction for a waiting write", () => {
  const world = start();
  const { store, hub } = world.member.state;
  let pin = store.pinHistory();
  hub.expirePins = () => {
    pin?.release();
    pin = null;
  };
  for (let i = 0; i < 40; i++) expect(errorOf(world, world.put("key", VALUE))).toBeNull();
  expect(pin).toBeNull();
});
