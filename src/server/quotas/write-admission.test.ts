import { expect, test } from "bun:test";
import {
  EtcdError,
  errNoSpace,
  errPermissionDenied,
  errRequestTooManyRequests,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { errorOf, fill, hasAlarm, send } from "./testing/writes.ts";

const REWRITE = { key: utf8("key"), ignore_value: true };
const rewrites = (length) => Array.from({ length }, (_, i) => ({ request_put: rewriteOf(i) }));
const rewriteOf = (i) => ({ key: utf8(`key${i}`), ignore_value: true });

/** Starts a member with four keys of 100 kB, and room for rewriting two of them. */
function start(extra = {}) {
  const world = new MemberWorld({ quotaBytes: 690_000, ...extra }).start();
  for (const key of ["key", "key0", "key1", "key2"])
    errorOf(world, world.put(key, "v".repeat(1e5)));
  world.run(1000);
  return world;
}

test.each([
  [{ success: rewrites(2), failure: rewrites(2) }, null],
  [{ success: rewrites(1), failure: rewrites(3) }, errNoSpace],
  [{ success: [{ request_txn: { success: rewrites(3) } }] }, errNoSpace],
])("a transaction needs room for the values that its larger branch rewrites (%#)", (txn, error) => {
  const world = start();
  expect(errorOf(world, send(world, "txn", txn))).toBe(error);
  world.run();
  expect(hasAlarm(world)).toBe(error !== null);
});

test("pending rewrites hold their room, but raise no alarm", () => {
  const world = start();
  const calls = [1, 2, 3].map(() => send(world, "put", REWRITE));
  const errors = calls.map((call) => errorOf(world, call));
  expect(errors).toEqual([null, null, errRequestTooManyRequests]);
  expect([hasAlarm(world), world.member.parts.account.pendingRewriteBytes]).toEqual([false, 0]);
});

test("a failed write gives its reservation back", () => {
  const world = start();
  const { account } = world.member.parts;
  const call = send(world, "put", { key: utf8("key"), ignore_value: true, lease: 7n });
  expect(account.pendingBytes()).toBeGreaterThan(1e5);
  expect(errorOf(world, call).message).toContain("lease not found");
  expect([account.pendingBytes(), account.pendingRewriteBytes]).toEqual([0, 0]);
});

test("a write that adds nothing passes in a full store", () => {
  const world = start();
  expect(fill(world, () => "key")).toBe(errNoSpace);
  const success = [{ request_delete_range: { key: utf8("key") } }];
  expect(errorOf(world, send(world, "txn", { success }))).toBeNull();
});

test("a caller without permission neither raises the alarm nor uses a prefix's quota", () => {
  const world = start();
  const { access, prefixQuotas } = world.member.parts;
  const quota = { prefix: utf8("key"), limit_bytes: 0, puts_per_second: 1 };
  world.member.state.membership.prefixQuotas.set(quota);
  prefixQuotas.onApplied();
  const proposed = [];
  world.member.parts.proposer.propose = (kind) => proposed.push(kind);
  access.isOn = () => true;
  access.refuse = () => errPermissionDenied;
  const calls = [send(world, "txn", { success: rewrites(3) }), world.put("key"), world.put("key")];
  access.refuse = () => null;
  calls.push(world.put("key"));
  expect(calls.map((call) => call.error)).toEqual([null, null, null, null]);
  expect(proposed).toHaveLength(4);
  expect(world.put("key").error).toBeInstanceOf(EtcdError);
});

test("refreshing a key's TTL costs no history, however large its value is", () => {
  const world = start({ compactsWhenFull: true });
  const put = { key: utf8("session"), ttl_ms: 600_000 };
  expect(errorOf(world, send(world, "put", { ...put, value: new Uint8Array(200_000) }))).toBeNull();
  const refresh = { ...put, ignore_value: true, is_refresh: true };
  expect(errorOf(world, send(world, "put", refresh))).toBeNull();
  expect(world.member.state.store.compactRevision()).toBe(-1);
});

test("a write that has waited is rejected if the member no longer serves writes", () => {
  const world = start({ compactsWhenFull: true });
  const { store } = world.member.state;
  for (let i = 0; i < 2; i++) errorOf(world, send(world, "put", REWRITE));
  const revision = store.revision();
  const call = send(world, "put", REWRITE);
  expect(call.answered).toBe(false);
  const rejection = new EtcdError(9, "diverged");
  Object.defineProperty(world.member.parts.divergence, "rejection", { value: rejection });
  expect([errorOf(world, call), store.revision()]).toEqual([rejection, revision]);
});
