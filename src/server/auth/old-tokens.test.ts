/**
 * Tests that a signed token is invalid after any change of users. Each way to a key is tried with a
 * token from before the change and with one from after it.
 */
import { expect, test } from "bun:test";
import {
  type EtcdError,
  errAuthFailed,
  type LeaseKeepAliveResponse,
  METHODS,
  type WatchResponse,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { MemberCaller } from "../../client/index.ts";
import { type AuthWorld, SIGNED_TOKENS, secured } from "../testing/auth-world.ts";
import { TEST_AUTH } from "../testing/stand-ins.ts";
import { newTestCall } from "../testing/test-call.ts";

const LEASE = 7n;
const KEY = { key: utf8("a/1") };
const NAME = { name: utf8("a/line") };

/** Returns the text of the refusal, or "" if the token was accepted. */
type Attempt = (world: AuthWorld, token: string) => Promise<string>;

/** Makes a call that may never be answered, such as one for a lock. */
const unary =
  (path: string, request: object): Attempt =>
  async (world, token) => {
    let refusal = "";
    const caller = new MemberCaller(world.member.api, world.clock);
    caller.unary(path, request, { token }).catch((error: EtcdError) => {
      refusal = error.message;
    });
    await world.settle();
    return refusal;
  };

const stream =
  (path: string, request: object): Attempt =>
  async (world, token) => {
    let refusal = "";
    const listener = {
      onMessage: ({ cancel_reason = "" }: Partial<WatchResponse & LeaseKeepAliveResponse>) => {
        refusal = cancel_reason.replace(/^.* desc = /, "");
      },
      onClose: (error: EtcdError | null) => {
        refusal = error?.message ?? "";
      },
    };
    const caller = new MemberCaller(world.member.api, world.clock);
    const open = await caller.stream(path, listener, { token });
    open.send(request);
    await world.settle();
    return refusal;
  };

const ATTEMPTS: Readonly<Record<string, Attempt>> = {
  "a read": unary("/etcdserverpb.KV/Range", KEY),
  "a write": unary("/etcdserverpb.KV/Put", KEY),
  "a stream of a range": stream("/etcdserverpb.KV/RangeStream", KEY),
  "a watch": stream("/etcdserverpb.Watch/Watch", { create_request: KEY }),
  "a renewal": stream("/etcdserverpb.Lease/LeaseKeepAlive", { ID: LEASE }),
  "the leases": unary("/etcdserverpb.Lease/LeaseLeases", {}),
  "a lock": unary("/v3lockpb.Lock/Lock", { ...NAME, lease: LEASE }),
  "an observer of an election": stream("/v3electionpb.Election/Observe", NAME),
};

const TOO_OLD = "etcdserver: revision of auth store is old";

test("a signed token from before a change of users opens nothing", async () => {
  const world = secured(SIGNED_TOKENS);
  const root = { token: world.login("root", "secret") };
  const grant = { ID: LEASE, TTL: 600 };
  const { lease, auth } = world.member.services;
  expect(world.call((call) => lease.leaseGrant(grant, call), root).error).toBeNull();
  world.txn({ success: [{ request_put: { ...KEY, lease: LEASE } }] }, root.token);
  const old = world.login("ann", "word");
  const change = { name: "ann", password: "changed", hashedPassword: "" };
  expect(world.call((call) => auth.userChangePassword(change, call), root).error).toBeNull();
  const current = world.login("ann", "changed");
  for (const [what, attempt] of Object.entries(ATTEMPTS)) {
    const refused =
      what === "an observer of an election" ? "election: observe closed early" : TOO_OLD;
    const refusals = [await attempt(world, old), await attempt(world, current)];
    expect([what, ...refusals]).toEqual([what, refused, ""]);
  }
});

test("a signed token of a history that was undone ends with a change of the password", async () => {
  const [undone, restored] = [0, 1].map(() => secured(SIGNED_TOKENS));
  for (const name of ["r1", "r2", "r3"]) {
    const root = { token: undone.login("root", "secret") };
    undone.call((call) => undone.member.services.auth.roleAdd({ name }, call), root);
  }
  const token = undone.login("ann", "word");
  expect(await ATTEMPTS["a write"](restored, token)).toBe("");
  const change = { name: "ann", password: "changed", hashedPassword: "" };
  const root = { token: restored.login("root", "secret") };
  restored.call((call) => restored.member.services.auth.userChangePassword(change, call), root);
  expect(await ATTEMPTS["a write"](restored, token)).toBe(TOO_OLD);
  expect(await ATTEMPTS["a read"](restored, token)).toBe(TOO_OLD);
});

test("cairn's own administrative calls reject a signed token once its password is gone", async () => {
  const world = secured(SIGNED_TOKENS);
  const { auth } = world;
  const asRoot = (change) => world.call(change, { token: world.login("root", "secret") });
  const add = (password) => world.addUser("bob", password, "root", world.login("root", "secret"));
  const paths = METHODS.filter(({ serviceKey }) => serviceKey === "settings").map(
    ({ path }) => path,
  );
  const rejections = async (token) => {
    const texts = [];
    for (const path of [...paths, "/etcdserverpb.Auth/UserList"]) {
      texts.push(await unary(path, {})(world, token));
    }
    return texts.filter((text) => text === "etcdserver: invalid auth token").length;
  };
  add("first");
  const first = world.login("bob", "first");
  asRoot((call) => auth.roleAdd({ name: "unrelated" }, call));
  expect(await rejections(first)).toBe(0);
  asRoot((call) => auth.userChangePassword({ name: "bob", password: "second" }, call));
  const second = world.login("bob", "second");
  expect([await rejections(first), await rejections(second)]).toEqual([4, 0]);
  asRoot((call) => auth.userDelete({ name: "bob" }, call));
  expect(await rejections(second)).toBe(4);
  add("third");
  expect(await rejections(second)).toBe(4);
});

test("a password that changes while it is checked gives no signed token", () => {
  const checks = [];
  const verify = (password, hash, done) => {
    const check = () => TEST_AUTH.hasher.verify(password, hash, done);
    if (password === "word") checks.push(check);
    else check();
  };
  const hasher = { ...TEST_AUTH.hasher, verify };
  const world = secured({ auth: { ...SIGNED_TOKENS.auth, hasher } });
  const login = newTestCall();
  world.auth.authenticate({ name: "ann", password: "word" }, login);
  world.run();
  const root = { token: world.login("root", "secret") };
  world.call((call) => world.auth.userChangePassword({ name: "ann", password: "new" }, call), root);
  while (checks.length > 0) checks.shift()();
  expect(login.error).toBe(errAuthFailed);
});
