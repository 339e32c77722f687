// What an operator finds in the log after a member has rejected a call, through each of its interfaces.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "../../../src/client/public/index.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { memberFlags, removeServerDirectories, start } from "../../support/server-process.ts";
import { until } from "../../support/until.ts";

afterAll(removeServerDirectories);

async function startMember(...flags) {
  const urls = await memberFlags();
  const member = await start([...urls, "--unsafe-no-fsync", "--bcrypt-cost=4", ...flags]);
  const url = urls[1].split("=")[1];
  const post = async (path, body, authorization = "") => {
    const request = {
      method: "POST",
      body: JSON.stringify(body),
      headers: authorization ? { authorization } : {},
    };
    return (await fetch(`${url}/v3/${path}`, request)).json();
  };
  const lines = () =>
    member
      .log()
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  const awaitLine = (wanted) =>
    until(() =>
      lines().some((line) => Object.entries(wanted).every(([name, value]) => line[name] === value)),
    );
  return { url, post, lines, awaitLine, log: () => member.log() };
}

/** Starts a gRPC call, and returns its stream once the member has responded. The body is not read. */
function callWithoutReading(session, path, message = []) {
  const stream = session.request({
    ":method": "POST",
    ":path": path,
    "content-type": "application/grpc",
    te: "trailers",
  });
  stream.on("error", () => {}).end(Uint8Array.of(0, 0, 0, 0, message.length, ...message));
  return new Promise((resolve) => stream.on("response", (headers) => resolve({ stream, headers })));
}

let member;
let token;
beforeAll(async () => {
  member = await startMember();
  await member.post("auth/user/add", { name: "root", password: "hunter2" });
  await member.post("auth/user/grant", { user: "root", role: "root" });
  for (const name of ["grpc", "json", "http"])
    await member.post("auth/user/add", { name, password: "hunter2" });
  await member.post("auth/enable", {});
  ({ token } = await member.post("auth/authenticate", { name: "json", password: "hunter2" }));
});

const LOGIN = "invalid authentication was requested";
const [WRITE, READ] = ["failed to apply request", "denied a read request"];

test("over gRPC, failed logins and denials are logged, but not the call before the first login", async () => {
  await using stale = connect(member.url, {
    user: "grpc",
    password: "hunter2-old",
    timeout: WAIT_MS,
  });
  await expect(stale.get("a")).rejects.toThrow();
  await using kv = connect(member.url, { user: "grpc", password: "hunter2", timeout: WAIT_MS });
  const rangeStream = async () => {
    for await (const _ of kv.etcd.rangeStream({ key: Buffer.from("streamed") }));
  };
  const calls = [
    [WRITE, "KV/Put", "written", () => kv.put("written", "hunter2")],
    [READ, "KV/Range", "read", () => kv.get("read")],
    [READ, "Watch/Watch", "watched", () => Array.fromAsync(kv.watch("watched"))],
    [READ, "KV/RangeStream", "streamed", rangeStream],
  ];
  for (const [msg, method, key, call] of calls) {
    await expect(call()).rejects.toThrow("permission denied");
    await member.awaitLine({
      level: "warn",
      msg,
      method: `/etcdserverpb.${method}`,
      user: "grpc",
      key,
    });
  }
  const [login] = member.lines().filter(({ msg }) => msg === LOGIN);
  expect(login).toMatchObject({
    user: "grpc",
    remote: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
  });
  expect(member.log()).not.toMatch(/hunter2|invalid auth token/);
});

test("the JSON gateway logs failed logins, invalid tokens and denials", async () => {
  await member.post("auth/authenticate", { name: "json", password: "hunter2-old" });
  await member.post("kv/put", { key: btoa("a") }, "hunter2hunter2hu.1");
  await member.post("kv/put", { key: btoa("written"), value: btoa("hunter2") }, token);
  await member.post("maintenance/snapshot", {}, token);
  await member.awaitLine({ msg: LOGIN, user: "json" });
  await member.awaitLine({ msg: "invalid auth token", method: "/etcdserverpb.KV/Put" });
  await member.awaitLine({ msg: WRITE, user: "json", key: "written" });
  await member.awaitLine({ msg: READ, user: "json", method: "/etcdserverpb.Maintenance/Snapshot" });
  expect(member.log()).not.toContain(token);
  expect(member.log()).not.toContain("hunter2");
});

test("the HTTP API logs each rejected request once", async () => {
  const send = async (method, path, password, body) => {
    const headers = { authorization: `Basic ${btoa(`http:${password}`)}` };
    return (await fetch(member.url + path, { method, body, headers })).status;
  };
  expect(await send("GET", "/kv/a", "hunter2-old")).toBe(401);
  expect(await send("PUT", "/kv/written", "hunter2", "hunter2")).toBe(403);
  expect(await send("POST", "/restore?size=4096", "hunter2")).toBe(403);
  await member.awaitLine({ user: "http", method: "POST /restore" });
  const own = member.lines().filter(({ user }) => user === "http");
  expect(own.map(({ msg, key }) => [msg, key])).toEqual([
    [LOGIN, undefined],
    [WRITE, "written"],
    [WRITE, undefined],
  ]);
});

test("every route of the HTTP API keeps its status while a denial is logged", async () => {
  const routes = [
    ["GET /kv/a"],
    ["DELETE /kv/b"],
    ["POST /increment/c"],
    ["POST /txn", '{"then":[{"get":"d"}]}'],
  ];
  for (const [user, status, headers] of [
    ["json", 403, { authorization: token }],
    ["", 401, {}],
  ]) {
    for (const [route, body] of routes) {
      const [method, path] = route.split(" ");
      expect((await fetch(member.url + path, { method, body, headers })).status, route).toBe(
        status,
      );
    }
    for (const key of "abcd") await member.awaitLine({ user, key });
  }
});

test("calls that are expected to fail are not logged, unlike denied pages and observers", async () => {
  const root = (await member.post("auth/authenticate", { name: "root", password: "hunter2" }))
    .token;
  await member.post("auth/user/add", { name: "part", password: "hunter2" }, root);
  await member.post("auth/role/add", { name: "part" }, root);
  await member.post("auth/role/grant", { name: "part", perm: { key: btoa("own") } }, root);
  await member.post("auth/user/grant", { user: "part", role: "part" }, root);
  const own = (await member.post("auth/authenticate", { name: "part", password: "hunter2" })).token;
  const headers = { authorization: own };
  expect((await fetch(`${member.url}/kv/?tree`, { headers })).status).toBe(200);
  await member.post("kv/range", { key: btoa("health") }, own);
  await using doctor = connect(member.url, { timeout: WAIT_MS });
  await expect(doctor.etcd.authenticate({ name: "root", password: "" })).rejects.toThrow(
    "authentication failed",
  );
  await member.post("election/observe", { name: btoa("e") }, own);
  await fetch(`${member.url}/debug/top`, { headers });
  await member.awaitLine({ user: "part", method: "GET /debug/top" });
  const lines = member
    .lines()
    .filter(({ level, user }) => level === "warn" && ["part", "root"].includes(user));
  expect(lines.map(({ method }) => method)).toEqual([
    "/v3electionpb.Election/Observe",
    "GET /debug/top",
  ]);
});

test("a ninth snapshot download is logged with its limit", async () => {
  const { url, post, awaitLine } = await startMember();
  await post("kv/put", { key: btoa("a"), value: btoa("v".repeat(1e6)) });
  const session = connectHttp2(url).on("error", () => {});
  try {
    const download = () => callWithoutReading(session, "/etcdserverpb.Maintenance/Snapshot");
    for (let count = 0; count < 8; count++) await download();
    expect((await download()).headers["grpc-message"]).toBe("etcdserver: too many requests");
    await awaitLine({
      msg: "rejected a request because of a limit",
      limit: "8 snapshots are already being downloaded",
    });
  } finally {
    session.destroy();
  }
});

long.test(
  "an unread list may use the free memory, and the log names the limit beyond that",
  async () => {
    const { url, awaitLine } = await startMember("--memory-limit=512MiB");
    await using kv = connect(url, { timeout: WAIT_MS });
    for (let count = 0; count < 45; count++) await kv.put(`a${count}`, "v".repeat(1e6));
    const session = connectHttp2(url).on("error", () => {});
    try {
      const list = () =>
        callWithoutReading(session, "/etcdserverpb.KV/Range", [0x0a, 1, 0x61, 0x12, 1, 0x62]);
      await list();
      const put = await callWithoutReading(session, "/etcdserverpb.KV/Put", [0x0a, 1, 0x7a]);
      expect(put.headers["grpc-message"]).toBeUndefined();
      await until(async () => (await list()).headers["grpc-status"] === "8");
      await awaitLine({
        method: "/etcdserverpb.KV/Range",
        limit: "responses that clients have not read yet fill their share of the memory",
      });
    } finally {
      session.destroy();
    }
  },
);

test("an unread response may exceed its share, and an HTTP request beyond the free memory is logged", async () => {
  const { url, post, awaitLine } = await startMember("--memory-limit=512MiB");
  await post("kv/put", { key: btoa("a"), value: btoa("v".repeat(1e6)) });
  const session = connectHttp2(url).on("error", () => {});
  try {
    const get = [0x0a, 1, 0x61];
    const call = async (method) =>
      (await callWithoutReading(session, `/etcdserverpb.KV/${method}`, get)).headers["grpc-status"];
    // The fixed share alone would reject the 35th.
    for (let count = 0; count < 40; count++) expect(await call("Range")).toBeUndefined();
    while ((await call("Range")) === undefined);
    await until(async () => {
      const stream = session.request({ ":path": "/version?secret" }).resume();
      await new Promise((resolve) => stream.on("error", () => {}).on("close", resolve));
      if (stream.rstCode === 0) await call("Range");
      return stream.rstCode !== 0;
    });
    await awaitLine({ msg: "rejected a request because of a limit", method: "GET /version" });
  } finally {
    session.destroy();
  }
});

test("a denial that a lease causes names the lease, and not the permitted key", async () => {
  await using root = connect(member.url, { user: "root", password: "hunter2", timeout: WAIT_MS });
  await root.etcd.userAdd({ name: "holder", password: "hunter2" });
  await root.etcd.roleAdd({ name: "holder" });
  await root.etcd.roleGrantPermission({
    name: "holder",
    perm: { permType: "READWRITE", key: "own" },
  });
  await root.etcd.userGrantRole({ user: "holder", role: "holder" });
  const { ID } = await root.etcd.leaseGrant({ TTL: 600, ID: 0xabn });
  await root.etcd.put({ key: "other", lease: ID });
  await using kv = connect(member.url, { user: "holder", password: "hunter2", timeout: WAIT_MS });
  await expect(kv.etcd.put({ key: "own", lease: ID })).rejects.toThrow("denied");
  await expect(kv.etcd.leaseRevoke({ ID })).rejects.toThrow("denied");
  await expect(Array.fromAsync(kv.etcd.leaseKeepAlive([{ ID }]))).rejects.toThrow("denied");
  const login = await member.post("auth/authenticate", { name: "holder", password: "hunter2" });
  await member.post("lease/keepalive", { ID: `${ID}` }, login.token);
  const lines = () => member.lines().filter(({ user }) => user === "holder");
  await until(() => lines().length >= 4);
  expect(lines().map(({ key, lease }) => [key, lease])).toEqual(
    Array(4).fill([undefined, "00000000000000ab"]),
  );
});

test("only root sees the latest rejections, and they have no key", async () => {
  const reportsFor = async (name) => {
    const { token } = await member.post("auth/authenticate", { name, password: "hunter2" });
    const headers = token ? { authorization: token } : {};
    return (await (await fetch(`${member.url}/debug/vars?reports=own`, { headers })).json())
      .reports;
  };
  const authorization = `Basic ${btoa("json:hunter2")}`;
  await fetch(`${member.url}/kv/hidden`, { method: "DELETE", headers: { authorization } });
  expect([await reportsFor("json"), await reportsFor("nobody")]).toEqual([undefined, undefined]);
  const [{ rejections }] = Object.values(await reportsFor("root"));
  expect(rejections).toContainEqual(expect.objectContaining({ message: LOGIN, user: "" }));
  expect(rejections).toContainEqual(expect.objectContaining({ message: WRITE, user: "json" }));
  expect(JSON.stringify(rejections)).not.toMatch(/hidden|hunter2|nobody/);
});
