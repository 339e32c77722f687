// Checks that calls which decide on permissions by themselves pass everything that the decision depends on.
import { expect, test } from "bun:test";
import {
  decodeRangeRequest,
  encoded,
  encodeRangeRequest,
  errAuthFailed,
  errInvalidAuthToken,
  errPermissionDenied,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { SIGNED_TOKENS, secured } from "../testing/auth-world.ts";
import { newTestCall } from "../testing/test-call.ts";
import { FakeWatchCall } from "../watch/testing/watch-fixture.ts";

const RANGE = { key: utf8("a/"), range_end: utf8("a0") };

function changePassword(world, name) {
  const request = { name, password: "new", hashedPassword: "" };
  const root = { token: world.login("root", "secret") };
  expect(world.call((call) => world.auth.userChangePassword(request, call), root).error).toBeNull();
}

test("the watch of a login ends when its user's password changes", () => {
  const world = secured();
  const context = { token: world.login("ann", "word"), login: { user: null } };
  const watch = new FakeWatchCall(Infinity, context);
  world.member.services.watch.watch(watch, watch);
  watch.request({ create_request: RANGE });
  changePassword(world, "ann");
  expect(watch.take().map(({ cancel_reason }) => cancel_reason)).toEqual([
    "",
    expect.stringContaining(errAuthFailed.message),
  ]);
});

test("the long read of a login ends when its user's password changes", () => {
  const world = secured();
  const token = world.login("ann", "word");
  for (let i = 0; i < 10; i++) world.put(`a/${i}`, "v".repeat(100_000), token);
  world.run();
  const call = newTestCall({ token, login: { user: null } });
  const request = encoded(encodeRangeRequest, { ...RANGE, serializable: true });
  world.member.services.kv.range(decodeRangeRequest(request), call);
  expect(call.answered).toBe(false);
  // A change through the log would be applied only after the read.
  world.member.state.auth.changePassword("ann", utf8("another hash"));
  world.run();
  expect(call.error).toBe(errAuthFailed);
});

test.each([
  ["a/1", null],
  ["secret", errPermissionDenied],
])("listing the leases needs the permission to read their key %s", (key, error) => {
  const world = secured();
  const { lease } = world.member.services;
  const root = { token: world.login("root", "secret") };
  world.call((call) => lease.leaseGrant({ ID: 7n, TTL: 600 }, call), root);
  world.txn({ success: [{ request_put: { key: utf8(key), lease: 7n } }] }, root.token);
  const ann = { token: world.login("ann", "word") };
  expect(world.call((call) => lease.leaseLeases({}, call), ann).error).toBe(error);
});

test("a restore rejects a signed token from before root's password was changed", async () => {
  const world = secured(SIGNED_TOKENS);
  const { context } = newTestCall({ token: world.login("root", "secret") });
  changePassword(world, "root");
  const status = world.member.edge.restoreAs(context, { action: "status", id: "none" });
  expect(await world.complete(status).catch((error) => error)).toBe(errInvalidAuthToken);
});
