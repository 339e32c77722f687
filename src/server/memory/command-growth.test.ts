import { expect, test } from "bun:test";
import { errMemoryFull, PermissionType } from "../../api/index.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";

const MIB = 1024 * 1024;
const LIMIT_BYTES = 128 * MIB;

function setup() {
  const memory = { bytes: 0, residentBytes: () => memory.bytes, collect() {} };
  const world = new MemberWorld({ memoryLimitBytes: LIMIT_BYTES, memory }).start();
  const begin = (service, method, request) => {
    const call = newTestCall();
    world.member.services[service][method](request, call);
    return call;
  };
  const errorOf = (service, method, request) => {
    const call = begin(service, method, request);
    world.run();
    expect(call.error ?? call.response).not.toBeNull();
    return call.error;
  };
  return { world, memory, begin, errorOf };
}

const user = (name) => ({ name, password: "", options: { no_password: true } });
const grant = (key, permType = PermissionType.READ) => ({
  name: "role",
  perm: { permType, key: utf8(key), range_end: EMPTY_BYTES },
});
const quota = (limit_bytes) => ({ prefix: utf8("a/"), limit_bytes, puts_per_second: 0 });

test("a full member rejects the commands that add state, and accepts those that remove it", () => {
  const { world, memory, errorOf } = setup();
  errorOf("auth", "roleAdd", { name: "role" });
  errorOf("auth", "userAdd", user("user"));
  errorOf("auth", "roleGrantPermission", grant("a"));
  errorOf("settings", "prefixQuotaSet", quota(9));
  memory.bytes = LIMIT_BYTES;
  world.run(5000);
  for (const [service, method, request] of [
    ["auth", "roleAdd", { name: "other" }],
    ["auth", "userAdd", user("other")],
    ["auth", "userGrantRole", { user: "user", role: "role" }],
    ["auth", "roleGrantPermission", grant("b")],
    ["maintenance", "alarm", { action: 1, memberID: 7n, alarm: 1 }],
    ["settings", "prefixQuotaSet", quota(5)],
    ["cluster", "memberAdd", { peerURLs: ["http://127.0.0.1:1"], isLearner: true }],
  ]) {
    expect([method, errorOf(service, method, request)]).toEqual([method, errMemoryFull]);
  }
  for (const [service, method, request] of [
    ["auth", "roleRevokePermission", { role: "role", key: utf8("a"), range_end: EMPTY_BYTES }],
    ["auth", "roleDelete", { role: "role" }],
    ["auth", "userDelete", { name: "user" }],
    ["maintenance", "alarm", { action: 2, memberID: 7n, alarm: 1 }],
    ["settings", "prefixQuotaSet", quota(0)],
  ]) {
    expect([method, errorOf(service, method, request)]).toEqual([method, null]);
  }
  world.stop();
});

test("concurrent grants cannot make a role larger than its share of the memory limit", () => {
  const { world, begin, errorOf } = setup();
  errorOf("auth", "roleAdd", { name: "role" });
  const keys = ["a", "b", "c", "d"].map((letter) => letter.repeat(0.9 * MIB));
  const calls = keys.map((key) => begin("auth", "roleGrantPermission", grant(key)));
  world.run();
  const tooLarge = expect.stringContaining(`the role would be larger than ${2 * MIB} bytes`);
  expect(calls.map(({ error }) => error?.message)).toEqual([
    undefined,
    undefined,
    tooLarge,
    tooLarge,
  ]);
  expect(errorOf("auth", "roleGrantPermission", grant(keys[2]))?.message).toEqual(tooLarge);
  expect(errorOf("auth", "roleGrantPermission", grant(keys[0], PermissionType.WRITE))).toBeNull();
  const range = { role: "role", key: utf8(keys[0]), range_end: EMPTY_BYTES };
  expect(errorOf("auth", "roleRevokePermission", range)).toBeNull();
  expect(errorOf("auth", "roleGrantPermission", grant(keys[2]))).toBeNull();
  world.stop();
});

test("the role names of a user are bounded, too", () => {
  const { world, begin, errorOf } = setup();
  errorOf("auth", "userAdd", user("user"));
  const roles = Array.from({ length: 66 }, (_, i) => `${i}`.padEnd(32_000));
  for (const name of roles) begin("auth", "roleAdd", { name });
  world.run();
  const calls = roles.map((role) => begin("auth", "userGrantRole", { user: "user", role }));
  world.run(500);
  expect(calls.at(-1).error?.message).toContain("the user would be larger than");
  expect(world.member.state.auth.user("user").roles.length).toBe(65);
  world.stop();
});
