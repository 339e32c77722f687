import { expect, test } from "bun:test";
import { errPermissionDenied, PermissionType } from "../../api/index.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { secured } from "../testing/auth-world.ts";
import { TestStream } from "../testing/test-call.ts";
import { Renewals } from "./testing/lease-members.ts";

test.each([
  ["READ", [], errPermissionDenied],
  ["WRITE", [600], null],
])("a user with the permission %s for a lease's key gets the renewals %j", (type, ttls, error) => {
  const world = secured();
  const { auth, lease } = world.member.services;
  const root = { token: world.login("root", "secret") };
  const key = utf8("lock");
  const perm = { permType: PermissionType[type], key, range_end: EMPTY_BYTES };
  world.call((call) => auth.roleGrantPermission({ name: "writer", perm }, call), root);
  world.call((call) => lease.leaseGrant({ ID: 7n, TTL: 600 }, call), root);
  world.txn({ success: [{ request_put: { key, lease: 7n } }] }, root.token);

  const requests = new Renewals();
  const stream = new TestStream(Infinity, false, world.login("ann", "word"));
  lease.leaseKeepAlive(requests, stream);
  requests.send(7n);
  world.run();
  expect(stream.messages.map(({ TTL }) => TTL)).toEqual(ttls);
  expect(stream.error).toBe(error);
});
