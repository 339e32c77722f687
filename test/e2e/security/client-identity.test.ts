// A client has the same identity on every transport: a token wins, and otherwise the certificate names the user.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createConnection, createServer } from "node:net";
import { pipeline } from "node:stream";
import { ROUTES } from "../../../src/api/index.ts";
import { connect } from "../../../src/client/public/index.ts";
import { CertificateDirectory, makeAuthority } from "../../support/certificates.ts";
import { startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

const LISTED_SITE = "https://listed.example";
/** Other connection failures, such as those after a stall of this process, say nothing about the identity. */
const REJECTION = /HTTP status 40[03]|server preface|ECONNRESET/;
const APP = { user: "app", password: "secret" };
const files = new CertificateDirectory();
const auditPath = `${files.path}/audit.log`;
const certificates = {};
let member;
let root;

beforeAll(async () => {
  const authority = await makeAuthority();
  const names = { server: "server", root: "root", app: "app", proxy: "", revoked: "root" };
  let revocations;
  for (const [label, name] of Object.entries(names)) {
    const { cert, key, serialNumber } = await authority.issue(name);
    certificates[label] = { ca: authority.cert, cert, key };
    if (label === "revoked") revocations = await authority.revoke([serialNumber]);
  }
  const flags = [
    `--cert-file=${files.write("server.crt", certificates.server.cert)}`,
    `--key-file=${files.write("server.key", certificates.server.key)}`,
    `--trusted-ca-file=${files.write("ca.crt", authority.cert)}`,
    `--client-crl-file=${files.write("ca.crl", revocations)}`,
    `--audit-log=${auditPath}`,
    `--cors=${LISTED_SITE}`,
    ...["--client-cert-auth", "--bcrypt-cost=4", "--unsafe-no-fsync"],
  ];
  member = await startMember({ kind: "cairn", flags, tls: certificates.root });
  root = connect(member.url, { tls: certificates.root });
  for (const name of ["root", "app"]) {
    await root.etcd.userAdd({ name, password: "secret" });
    await root.etcd.roleAdd({ name });
    await root.etcd.userGrantRole({ user: name, role: name });
    await root.put(`${name}/key`, "");
  }
  const perm = { permType: "READWRITE", key: "app/", range_end: "app0" };
  await root.etcd.roleGrantPermission({ name: "app", perm });
  await root.etcd.authEnable();
});
afterAll(async () => {
  await root?.close();
  await member?.remove();
  files.remove();
});

function send(url, init, { tls, origin }) {
  return fetch(url, { ...init, tls, headers: { ...init.headers, ...(origin && { origin }) } });
}

/** Makes a call as the first one of a new client. A client that the member rejects would retry, so it is closed. */
async function isServed(transport, { tls, origin, user, password }, call) {
  const kv = connect(member.url, {
    user,
    password,
    tls: transport === "gRPC" ? tls : undefined,
    fetch: transport === "gRPC" ? undefined : (url, init) => send(url, init, { tls, origin }),
    onConnection: ({ reason }) => REJECTION.test(reason ?? "") && kv.close(),
  });
  return call(kv)
    .then(Boolean, () => false)
    .finally(() => kv.close());
}

async function first(stream) {
  for await (const item of stream) return item;
}

const CALLS = {
  put: (kv, key) => kv.put(key, ""),
  watch: (kv, key) => first(kv.watch(key, { after: 1 })),
  lock: (kv, key) => kv.lock(`${key}-lock`),
  "raw stream": async (kv, key) =>
    !(await first(kv.etcd.watch([{ create_request: { key } }]))).canceled,
};

/** For each transport and call, a function that returns whether a caller can use a key. */
const WAYS = {
  async "HTTP API"(caller, key) {
    const { user, password } = caller;
    const headers = user ? { authorization: `Basic ${btoa(`${user}:${password}`)}` } : {};
    return send(`${member.url}/kv/${key}`, { headers }, caller).then(
      ({ ok }) => ok,
      () => false,
    );
  },
  async WebSocket(caller, key) {
    const { tls, origin, user: name, password } = caller;
    const login = name && root.etcd.authenticate({ name, password }).catch(() => ({ token: "x" }));
    const socket = new WebSocket(`${member.url.replace("http", "ws")}/v3/kv/range`, {
      tls,
      protocols: login ? ["Bearer", (await login).token] : [],
      headers: origin ? { origin } : {},
    });
    return new Promise((resolve) => {
      socket.onopen = () => socket.send(JSON.stringify({ key: btoa(key) }));
      socket.onmessage = ({ data }) => resolve(data.includes('"kvs"'));
      socket.onclose = () => resolve(false);
    }).finally(() => socket.close());
  },
};
for (const transport of ["gRPC", "fetch"]) {
  for (const [name, call] of Object.entries(CALLS)) {
    WAYS[`${transport} ${name}`] = (caller, key) =>
      isServed(transport, caller, (kv) => call(kv, key));
  }
}

test.each([
  ["app", {}, "app"],
  ["root", {}, "root"],
  ["root", { user: "" }, "root"],
  ["proxy", {}, "nobody"],
  ["proxy", APP, "app"],
  ["revoked", {}, "nobody"],
  ["revoked", APP, "nobody"],
  ["root", APP, "app"],
  ["server", APP, "app"],
  ["root", { user: "app", password: "wrong" }, "nobody"],
  ["root", { user: "app" }, "nobody"],
  ["root", { origin: LISTED_SITE }, "nobody"],
  ["root", { origin: "https://other.example" }, "nobody"],
])("the certificate %s with %j acts as %s", async (label, given, expected) => {
  const caller = { ...given, tls: certificates[label] };
  const ways = Object.entries(WAYS).filter(([name]) => !(given.origin && name.startsWith("gRPC")));
  const identities = ways.map(async ([name, canUse]) => {
    if (await canUse(caller, "root/key")) return [name, "root"];
    return [name, (await canUse(caller, "app/key")) ? "app" : "nobody"];
  });
  expect(await Promise.all(identities)).toEqual(ways.map(([name]) => [name, expected]));
});

test.each(Object.keys(CALLS))("a %s needs no password beside its certificate", async (name) => {
  const canUse = (key) => WAYS[`gRPC ${name}`]({ user: "app", tls: certificates.app }, key);
  expect([await canUse("app/key"), await canUse("root/key")]).toEqual([true, false]);
});

test.each([
  ["with a password", "gRPC", "wrong"],
  ["with a function for the password", "gRPC", () => "wrong"],
  ["over fetch", "fetch", undefined],
])("the user's certificate does not replace the login %s", async (_, transport, password) => {
  const caller = { user: "root", password, tls: certificates.root };
  expect(await WAYS[`${transport} put`](caller, "root/key")).toBe(false);
});

test("only the first certificate of a chain replaces a password", async () => {
  const tls = { ...certificates.root, cert: `${certificates.root.cert}\n${certificates.app.cert}` };
  expect(await WAYS["gRPC put"]({ user: "app", tls }, "root/key")).toBe(false);
});

test("a user without a password is checked against the certificate of each connection", async () => {
  const sockets = [];
  await using relay = createServer((socket) => {
    const upstream = createConnection(member.ports.client, "127.0.0.1");
    sockets.push(socket, upstream);
    pipeline(socket, upstream, socket, () => {});
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  let label;
  await using kv = connect(`https://127.0.0.1:${relay.address().port}`, {
    user: "app",
    tls: () => certificates[label],
    onConnection() {},
  });
  const outcomes = [];
  for (label of ["app", "root", "app"]) {
    outcomes.push(await kv.get("app/key").then(Boolean, () => false));
    for (const socket of sockets.splice(0)) socket.destroy();
  }
  expect(outcomes).toEqual([true, false, true]);
});

test("a user without a password keeps writing while other users change", async () => {
  await using kv = connect(member.url, { user: "app", tls: certificates.app });
  await kv.put("app/key", "");
  for (let i = 0; i < 20; i++) {
    await Promise.all([root.etcd.roleAdd({ name: `role-${i}` }), kv.put("app/key", "")]);
  }
  expect((await root.get("app/key")).version).toBeGreaterThan(20);
});

test("administration through the gateway needs a token, even with root's certificate", async () => {
  const caller = { tls: certificates.root };
  const DATA = /\.(?:KV\/(?!Compact)|Watch|Lease|Lock|Election|History)|\/(?:Status|Authenticate)$/;
  // The invalid timeout ends the requests that are admitted.
  const init = { method: "POST", headers: { "grpc-timeout": "?" } };
  for (const [route, method] of ROUTES) {
    const response = await send(member.url + route, init, caller);
    const isRefused = (await response.text()).startsWith("CommonName of client");
    expect([route, isRefused]).toEqual([route, !DATA.test(method)]);
  }
  for (const user of ["root", "app"]) {
    const withLogin = { ...caller, user, password: "secret" };
    expect(await isServed("fetch", withLogin, (kv) => kv.etcd.userList())).toBe(user === "root");
  }
});

test.each(["gRPC", "fetch"])("the audit log names the user over %s", async (transport) => {
  for (const [certificate, login] of [["app"], ["root", APP]]) {
    const key = `app/${transport}-${certificate}`;
    await isServed(transport, { ...login, tls: certificates[certificate] }, (kv) =>
      kv.put(key, ""),
    );
    const lines = () => readFileSync(auditPath, "utf8").split("\n");
    const isOfApp = (line) => line.includes(key) && line.includes('"user":"app"');
    await until(() => lines().some(isOfApp));
    expect(JSON.parse(lines().find(isOfApp))).toMatchObject({ certificate });
  }
});

test("a first watch delivers the changes that are made during its login", async () => {
  const fetch = async (url, init) => {
    if (url.includes("/authenticate")) await root.put("app/early", "during the login");
    return send(url, init, { tls: certificates.app });
  };
  await using kv = connect(member.url, { ...APP, fetch });
  expect((await first(kv.watch("app/early"))).entry.value).toBe("during the login");
});

test("a snapshot replaces an expired token", async () => {
  const login = { user: "root", password: "secret", token: "expired" };
  await using kv = connect(member.url, { ...login, tls: certificates.root });
  expect((await first(kv.etcd.snapshot())).blob.length).toBeGreaterThan(0);
});

test.each(["gRPC", "fetch"])("a client keeps its user across `auth enable` (%s)", async (way) => {
  await root.etcd.authDisable();
  const isDenied = await isServed(way, { ...APP, tls: certificates.root }, async (kv) => {
    await kv.put("root/key", "");
    await root.etcd.authEnable();
    return (await kv.put("root/key", "").catch((error) => error)).code === "DENIED";
  });
  expect(isDenied).toBe(true);
});

test("a certificate without a name may only do what `etcdctl endpoint health` needs", async () => {
  await using kv = connect(member.url, { tls: certificates.proxy });
  const { etcd } = kv;
  await expect(etcd.range({ key: "health" })).rejects.toThrow("permission denied");
  expect((await etcd.alarm({ action: "GET" })).alarms).toEqual([]);
  const others = [
    () => etcd.range({ key: "health", range_end: "healti" }),
    () => etcd.range({ key: "\uFEFFhealth" }),
    () => etcd.range({ key: "app/key" }),
    () => etcd.put({ key: "health" }),
    () => etcd.alarm({ action: "ACTIVATE", alarm: "NOSPACE" }),
    () => etcd.alarm({ action: "DEACTIVATE", alarm: "NOSPACE" }),
    () => etcd.memberList({}),
    () => etcd.status({}),
    () => etcd.leaseGrant({ TTL: 60 }),
  ];
  for (const call of others) await expect(call()).rejects.toThrow("user name is empty");
  const post = { method: "POST", body: "{}" };
  const response = await send(`${member.url}/v3/maintenance/alarm`, post, {
    tls: certificates.proxy,
  });
  expect(await response.text()).toContain("user name is empty");
});
