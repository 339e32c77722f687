/**
 * Tests streams that are open while permissions change: they must deliver nothing that is no longer
 * allowed.
 */
import { describe, expect, test } from "bun:test";
import {
  decodeRangeRequest,
  encodePutRequest,
  encodeRangeRequest,
  errPermissionDenied,
  errUserEmpty,
  GrpcCode,
  PermissionType,
  ProtoWriter,
  type PutResponseInit,
  type RangeStreamResponseInit,
  type UnaryCall,
  type WatchResponse,
} from "../../api/index.ts";
import { STEP_UNITS } from "../../base/budget.ts";
import { utf8 } from "../../base/bytes.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { AuthWorld, SIGNED_TOKENS, secured } from "../testing/auth-world.ts";
import { TEST_AUTH } from "../testing/stand-ins.ts";
import { newTestCall, type TestCall, TestStream } from "../testing/test-call.ts";
import { FakeWatchCall } from "../watch/testing/watch-fixture.ts";

const RANGE = { key: utf8("a/"), range_end: utf8("a0") };
const DENIED = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
const NOBODY = "rpc error: code = InvalidArgument desc = etcdserver: user name is empty";

function openWatch(world: AuthWorld, token: string | null): FakeWatchCall {
  const call = new FakeWatchCall(Infinity, { token });
  world.member.services.watch.watch(call, call);
  call.request({ create_request: RANGE });
  expect(call.take()).toMatchObject([{ created: true, canceled: false }]);
  return call;
}

/**
 * Puts a key as the member itself. A user's write would be refused if users changed before it is
 * applied.
 */
function putAsMember(world: AuthWorld, key: string): TestCall<PutResponseInit> {
  const call = newTestCall<PutResponseInit>();
  const request = { key: utf8(key) };
  const { proposer } = world.member.parts;
  proposer.proposeAs(MEMBER_ITSELF, CommandKind.put, encodePutRequest, request, call);
  return call;
}

/** Returns the events as text, or the reason why the watch ended. */
function textOf({ events, canceled, cancel_reason: reason }: WatchResponse): string {
  return canceled ? reason : `${events.length} events`;
}

type Change = (world: AuthWorld, call: UnaryCall<never>) => void;

/** Changes made while ann, who has the role writer, watches `a/`. */
const CHANGES: Readonly<Record<string, readonly [ends: boolean, change: Change]>> = {
  "the role loses the permission": [
    true,
    ({ auth }, call) => auth.roleRevokePermission({ role: "writer", ...RANGE }, call),
  ],
  "the permission becomes one to write": [
    true,
    ({ auth }, call) => {
      const perm = { permType: PermissionType.WRITE, ...RANGE };
      auth.roleGrantPermission({ name: "writer", perm }, call);
    },
  ],
  "the user loses the role": [
    true,
    ({ auth }, call) => auth.userRevokeRole({ name: "ann", role: "writer" }, call),
  ],
  "the role is deleted": [true, ({ auth }, call) => auth.roleDelete({ role: "writer" }, call)],
  "the user is deleted": [true, ({ auth }, call) => auth.userDelete({ name: "ann" }, call)],
  "another user is deleted": [false, ({ auth }, call) => auth.userDelete({ name: "bob" }, call)],
  "the role gets one more permission": [
    false,
    ({ auth }, call) => {
      const perm = { permType: PermissionType.READ, key: utf8("z"), range_end: new Uint8Array() };
      auth.roleGrantPermission({ name: "writer", perm }, call);
    },
  ],
  "authentication is switched off": [false, ({ auth }, call) => auth.authDisable({}, call)],
};

describe("an open watch sees no key that its user may not read (GHSA-xg4h)", () => {
  for (const [name, [ends, change]] of Object.entries(CHANGES)) {
    test(`${name}: the watch ${ends ? "ends before the next write" : "goes on"}`, () => {
      const world = secured();
      world.addUser("bob", "word", "writer", world.login("root", "secret"));
      const root = { token: world.login("root", "secret") };
      const watch = openWatch(world, world.login("ann", "word"));
      const changed = newTestCall<never>(root);
      change(world, changed);
      const put = putAsMember(world, "a/1");
      world.run();
      expect([changed.error, put.error]).toEqual([null, null]);
      expect(watch.take().map(textOf)).toEqual([ends ? DENIED : "1 events"]);
    });
  }

  test("a stream with many watchers gets no event before their review has ended", () => {
    const world = secured();
    const root = { token: world.login("root", "secret") };
    const watch = openWatch(world, world.login("ann", "word"));
    // The review takes several turns, and reaches the watcher of a/last at its end.
    for (let i = 0; i < STEP_UNITS; i++) watch.request({ create_request: { key: utf8(`a/${i}`) } });
    watch.request({ create_request: { key: utf8("a/last") } });
    world.run();
    watch.take();
    world.auth.userRevokeRole({ name: "ann", role: "writer" }, newTestCall<never>(root));
    const put = putAsMember(world, "a/last");
    world.run();
    expect(put.response).not.toBeNull();
    expect(new Set(watch.take().map(textOf))).toEqual(new Set([DENIED]));
  });

  test("watches of nobody end when authentication is switched on", () => {
    const world = new AuthWorld().start() as AuthWorld;
    world.addUser("root", "secret", "root");
    const watch = openWatch(world, null);
    expect(world.call((call) => world.auth.authEnable({}, call)).error).toBeNull();
    world.put("a/1", "v", world.login("root", "secret"));
    world.run();
    expect(watch.take().map(textOf)).toEqual([NOBODY]);
  });

  test("a watch outlives the token that it was opened with", () => {
    const world = secured();
    const watch = openWatch(world, world.login("ann", "word"));
    world.run(24 * 3600 * 1000);
    const root = { token: world.login("root", "secret") };
    world.call((call) => world.auth.roleAdd({ name: "other" }, call), root);
    world.call((call) => world.auth.userGrantRole({ user: "ann", role: "other" }, call), root);
    const revoke = { name: "ann", role: "other" };
    expect(world.call((call) => world.auth.userRevokeRole(revoke, call), root).error).toBeNull();
    world.put("a/1", "v", root.token);
    world.run();
    expect(watch.take().map(textOf)).toEqual(["1 events"]);
  });
});

describe("long answers", () => {
  test("a range stream ends with the permission of its user", () => {
    const world = secured();
    const root = { token: world.login("root", "secret") };
    for (let i = 0; i < 50; i++) world.put(`a/${i}`, "v", root.token);
    world.run();
    const stream = new TestStream<RangeStreamResponseInit>(1, false, world.login("ann", "word"));
    const writer = new ProtoWriter();
    encodeRangeRequest(writer, RANGE);
    world.member.services.kv.rangeStream(decodeRangeRequest(writer.finish()), stream);
    world.run();
    expect(stream.messages.length).toBe(1);
    const revoke = { name: "ann", role: "writer" };
    expect(world.call((call) => world.auth.userRevokeRole(revoke, call), root).error).toBeNull();
    stream.drain();
    expect([stream.messages.length, stream.error]).toEqual([1, errPermissionDenied]);
  });

  test("a range stream that nobody began ends when authentication is switched on", () => {
    const world = new AuthWorld().start() as AuthWorld;
    world.addUser("root", "secret", "root");
    for (let i = 0; i < 50; i++) world.put(`a/${i}`, "v", null);
    world.run();
    const stream = new TestStream<RangeStreamResponseInit>(1);
    const writer = new ProtoWriter();
    encodeRangeRequest(writer, RANGE);
    world.member.api.kv.rangeStream(decodeRangeRequest(writer.finish()), stream);
    world.run();
    expect(world.call((call) => world.auth.authEnable({}, call)).error).toBeNull();
    stream.drain();
    expect([stream.messages.length, stream.error]).toEqual([1, errUserEmpty]);
  });
});

describe.each([
  ["simple tokens", {}],
  ["JWTs", SIGNED_TOKENS],
])("with %s, a changed password", (_, options) => {
  const change = (world, name, password) => {
    const root = { token: world.login("root", "secret") };
    const request = { name, password, hashedPassword: "" };
    world.call((call) => world.auth.userChangePassword(request, call), root);
  };

  test.each(["new", ""])("%j ends the user's watches, so that clients resume", (word) => {
    const world = secured(options);
    const own = openWatch(world, world.login("ann", "word"));
    const other = openWatch(world, world.login("root", "secret"));
    change(world, "ann", word);
    putAsMember(world, "a/1");
    world.run();
    expect([own.take(), own.error?.code]).toEqual([[], GrpcCode.Unavailable]);
    expect(other.take().map(textOf)).toEqual(["1 events"]);
  });

  test("ends the user's waiting locks, campaigns and observers, and leaves the holder", async () => {
    const world = secured(options);
    const { lock, election } = world.member.services;
    const token = world.login("ann", "word");
    const request = { name: utf8("a"), lease: 0n, value: utf8("") };
    const [holder, locker, candidate] = [0, 1, 2].map(() => newTestCall({ token }));
    const observer = new TestStream(Infinity, false, token);
    lock.lock(request, holder);
    await world.settle();
    lock.lock(request, locker);
    election.campaign(request, candidate);
    election.observe(request, observer);
    await world.settle();
    expect(world.member.state.store.keyCount()).toBe(3);
    change(world, "ann", "new");
    await world.settle();
    for (const { error } of [locker, candidate, observer])
      expect(error?.code).toBe(GrpcCode.Unavailable);
    expect([holder.error, world.member.state.store.keyCount()]).toEqual([null, 1]);
    world.stop();
  });
});

test("a changed password does not end the watch of a certificate", () => {
  const world = secured({ auth: { ...TEST_AUTH, trustsCertificateNames: true } });
  const watch = new FakeWatchCall(Infinity, { peerName: "ann" });
  world.member.services.watch.watch(watch, watch);
  watch.request({ create_request: RANGE });
  watch.take();
  const root = { token: world.login("root", "secret") };
  world.call((call) => world.auth.userChangePassword({ name: "ann", password: "new" }, call), root);
  putAsMember(world, "a/1");
  world.run();
  expect(watch.take().map(textOf)).toEqual(["1 events"]);
});
