// Crosses every HTTP page of a member with every kind of caller.

import { expect, test } from "bun:test";
import { ByteBudget } from "../../http/http2/index.ts";
import { OPERATIONS } from "../../http/rest/index.ts";
import { createLogger } from "../../io/bun/log/index.ts";
import { AuthWorld, secured } from "../../server/testing/auth-world.ts";
import { TEST_AUTH } from "../../server/testing/stand-ins.ts";
import { makeConfig, noGivenFlags } from "../settings/index.ts";
import { makeEdges } from "./listeners.ts";

const RESTORE = `/restore/${"a".repeat(32)}`;

/** Requests for which a user needs a permission. KEY stands for the key, and the second item is the body. */
const KEY_REQUESTS = [
  ["GET /kv/KEY"],
  ["GET /kv/KEY?stale"],
  ["GET /kv/KEY?revision=3"],
  ["GET /kv/KEY?decode"],
  ["GET /kv/KEY?history"],
  ["GET /kv/KEY?history&stale"],
  ["GET /kv/KEY?tree"],
  ["GET /kv/KEY?list=json"],
  ["GET /kv/KEY?list=json&stale&revision=3"],
  ["GET /kv/KEY?list=export"],
  ["GET /kv/KEY?list=json&contains=k"],
  ["GET /kv/KEY?list=json&search=s"],
  ["GET /watch/KEY"],
  ["GET /watch/KEY?revision=2"],
  ["PUT /kv/KEY", "1"],
  ["POST /txn", '{"then":[{"get":"KEY"}]}'],
  ["POST /txn", '{"else":[{"delete":"KEY"}]}'],
  ["POST /txn", '{"if":[{"key":"KEY","value":"guess"}]}'],
  ["GET /locks/KEY"],
  ["POST /locks/KEY?wait=0"],
  ["PUT /locks/KEY?id=1"],
  ["DELETE /locks/KEY?id=1"],
  ["POST /increment/KEY"],
  ["POST /refresh/KEY"],
  ["POST /refresh/KEY?ttl=1h"],
  ["POST /copy/KEY?to=a/copy&overwrite"],
  ["POST /copy/a/source?to=KEY&overwrite"],
  ["POST /move/KEY?to=a/moved&overwrite&preview"],
  ["POST /import?no-header&overwrite", '{"key":"KEY","value":"1"}'],
  ["DELETE /kv/KEY?prefix&seen=1"],
  ["DELETE /kv/KEY"],
];

const ROOT_REQUESTS = [
  ["GET /cluster"],
  ["GET /archive"],
  ["GET /access"],
  ["POST /restore?revision=1&dry-run"],
  [`GET ${RESTORE}`],
  [`PUT ${RESTORE}?offset=0`, "a"],
  [`POST ${RESTORE}`],
  [`DELETE ${RESTORE}`],
  // The duration is checked after the caller, so nothing is recorded.
  ["GET /debug/pprof/profile?seconds=0"],
];

const LOGIN_REQUESTS = [["GET /leases"]];

function pagesOf(world, flags = {}) {
  const { config } = makeConfig(noGivenFlags());
  const { client } = makeEdges({
    config: {
      ...config,
      "in-memory": true,
      "enable-pprof": true,
      "client-cert-auth": true,
      ...flags,
    },
    member: world.member.edge,
    transport: world.member.options.transport,
    certificates: {},
    clock: world.clock,
    log: createLogger({ level: "error", format: "json", outputs: [] }),
    commandLine: [],
    tracing: null,
  });
  return async ({ headers, ...connection }, line, body = undefined) => {
    const [method, target] = line.split(" ");
    const left = new AbortController();
    const request = new Request(`https://localhost${target}`, {
      method,
      body,
      headers: { host: "localhost", ...headers },
      signal: left.signal,
    });
    const info = {
      peerAddress: "192.0.2.1:1",
      peerName: "",
      isVerified: false,
      isTls: true,
      target,
      requests: new ByteBudget().open(),
      answers: new ByteBudget().open(),
      ...connection,
    };
    const response = await world.complete(client(request, info));
    const isEndless = response.ok && target.startsWith("/watch/");
    const text = isEndless ? "" : await world.complete(response.text());
    left.abort();
    return { status: response.status, text };
  };
}

const byPassword = (text) => ({ headers: { authorization: `Basic ${btoa(text)}` } });
const byToken = (token) => ({ headers: { authorization: token } });
const byCertificate = (peerName) => ({ peerName, isVerified: true });

const world = secured({ auth: { ...TEST_AUTH, trustsCertificateNames: true } });
const send = pagesOf(world);
const [rootToken, userToken] = [world.login("root", "secret"), world.login("ann", "word")];
for (const key of ["a/source", "b/k"]) world.put(key, "classified", rootToken);
const quota = { prefix: Buffer.from("limited/"), limit_bytes: 1000, puts_per_second: 0 };
world.call((call) => world.member.services.settings.prefixQuotaSet(quota, call), {
  token: rootToken,
});

const STRANGERS = {
  "no credentials": {},
  "no credentials on the member's machine": { peerAddress: "127.0.0.1:1" },
  "an unknown token": byToken("unknown.1"),
  "a certificate without a name": byCertificate(""),
  "root's certificate and an unknown token": { ...byCertificate("root"), ...byToken("unknown.1") },
};
const USERS = {
  "a user's token": byToken(userToken),
  "a user's password": byPassword("ann:word"),
  "a user's certificate": byCertificate("ann"),
  "root's certificate and a user's token": { ...byCertificate("root"), ...byToken(userToken) },
};
const ROOTS = {
  "root's token": byToken(rootToken),
  "root's password": byPassword("root:secret"),
  "root's certificate": byCertificate("root"),
};

const withKey = (key) => KEY_REQUESTS.map((row) => row.map((text) => text.replace("KEY", key)));

/** `expected` is the status of a rejection, or "served" for every other status below 500. */
async function expectAll(caller, requests, expected) {
  const revision = world.member.state.store.revision();
  for (const [line, body] of requests) {
    const { status, text } = await send(caller, line, body);
    const outcome = status === 401 || status === 403 || status >= 500 ? status : "served";
    expect([line, body, outcome]).toEqual([line, body, expected]);
    if (expected !== "served") expect(text).not.toContain("classified");
  }
  if (expected !== "served") expect(world.member.state.store.revision()).toBe(revision);
}

test("the tables have every operation that needs a login", () => {
  const lines = [...KEY_REQUESTS, ...ROOT_REQUESTS, ...LOGIN_REQUESTS].map(([line]) => line);
  const routes = OPERATIONS.map(({ method, path }) => `${method} ${path.replace("{name}", "")}`);
  const missing = routes.filter((route) => !lines.some((line) => line.startsWith(route)));
  expect(missing).toEqual(["GET /status"]);
});

test.each(Object.entries(STRANGERS))("a caller with %s must log in", (_, caller) =>
  expectAll(caller, [...withKey("b/k"), ...ROOT_REQUESTS, ...LOGIN_REQUESTS], 401),
);

test.each(Object.entries(USERS))("%s grants only that user's keys", async (_, caller) => {
  await expectAll(caller, [...withKey("b/k"), ...ROOT_REQUESTS], 403);
  await expectAll(caller, LOGIN_REQUESTS, "served");
});

test("a user may make every request for a permitted key", () =>
  expectAll(byToken(userToken), withKey("a/k"), "served"));

test.each(Object.entries(ROOTS))("%s grants the administrative pages", (_, caller) =>
  expectAll(caller, ROOT_REQUESTS, "served"),
);

test("a verified password does not admit a wrong one, nor another user", async () => {
  await expectAll(byPassword("root:secret"), [["GET /access"]], "served");
  for (const text of ["root:word", "root:", "root", "ann:secret"]) {
    await expectAll(byPassword(text), [["GET /access"]], 401);
  }
});

test("a certificate whose name is no user grants nothing", () =>
  expectAll(byCertificate("nobody"), [...withKey("b/k"), ...ROOT_REQUESTS], 403));

test.each([
  ...Object.entries(STRANGERS).map(([name, caller]) => [name, caller, null]),
  ...Object.entries(USERS).map(([name, caller]) => [name, caller, "ann"]),
  ...Object.entries(ROOTS).map(([name, caller]) => [name, caller, "root"]),
])("public pages show a caller with %s only its share", async (name, caller, user) => {
  const status = JSON.parse((await send(caller, "GET /status")).text);
  expect(status).toMatchObject({ user, isRoot: user === "root" });
  expect("isDiskFull" in status).toBe(user !== null);
  expect("endpoint" in status).toBe(user !== null);
  const own = [{ read: true, write: true, prefix: "a/" }];
  expect(status.permissions).toEqual(user === "ann" ? own : undefined);
  // The pages that etcd has too, and /debug/top, take no password.
  const seesAll = user === "root" && !name.includes("password");
  const variables = JSON.parse((await send(caller, "GET /debug/vars?reports")).text);
  expect("reports" in variables).toBe(seesAll);
  expect((await send(caller, "GET /debug/top")).status === 200).toBe(seesAll);
  expect((await send(caller, "GET /metrics")).text.includes("limited/")).toBe(seesAll);
});

test("a read counts once in the latency metrics", async () => {
  const { counts } = world.member.state.instruments.requestSeconds.with("Range", "true");
  const total = () => counts.reduce((sum, count) => sum + count);
  const before = total();
  await send(byToken(rootToken), "GET /kv/b/k");
  expect(total()).toBe(before + 1);
});

test("invalid metadata does not bypass the check of the caller", async () => {
  const caller = { headers: { "grpc-timeout": "soon" } };
  expect((await send(caller, "GET /debug/top")).status).toBe(400);
  expect((await send(caller, "GET /debug/vars?reports")).text).not.toContain('"reports"');
});

test.each([
  ["kv/range", {}, 200],
  ["kv/range", { origin: "https://other.example" }, 403],
  ["auth/user/list", {}, 400],
  ["auth/user/list", { authorization: userToken }, 403],
  ["auth/user/list", { authorization: rootToken }, 200],
])("with root's certificate, /v3/%s and %j gives %d", async (path, headers, expected) => {
  const caller = { ...byCertificate("root"), headers };
  const body = path === "kv/range" ? `{"key":"${btoa("b/k")}"}` : "{}";
  expect((await send(caller, `POST /v3/${path}`, body)).status).toBe(expected);
});

test("without authentication, only profiles and /debug/top depend on the caller", async () => {
  const sendOpen = pagesOf(new AuthWorld().start());
  const lines = ["/debug/pprof/profile?seconds=0", "/debug/top", "/cluster", "/archive"];
  for (const [caller, expected] of [
    [{}, [403, 403, 200, 404]],
    [{ peerAddress: "[2001:db8::127.0.0.1]:1" }, [403, 403, 200, 404]],
    [{ peerAddress: "127.0.0.1:1" }, [400, 200, 200, 404]],
    [byCertificate(""), [400, 200, 200, 404]],
  ]) {
    const statuses = [];
    for (const line of lines) statuses.push((await sendOpen(caller, `GET ${line}`)).status);
    expect([caller, statuses]).toEqual([caller, expected]);
  }
});

test("only root learns why the archive cannot be opened", async () => {
  const sendArchived = pagesOf(world, { archive: "unknown://private" });
  expect((await sendArchived(byToken(rootToken), "GET /archive")).status).toBe(503);
  // The result is cached now.
  const { status, text } = await sendArchived(byToken(userToken), "GET /archive");
  expect([status, text.includes("private")]).toEqual([403, false]);
});

test("a member with outdated access rules serves no page that depends on them", async () => {
  const outdated = new AuthWorld().start();
  const { edge } = outdated.member;
  const condition = { ...edge.condition(), isOutdated: true };
  edge.condition = () => condition;
  const sendOutdated = pagesOf(outdated);
  for (const path of ["/cluster", "/archive", "/debug/vars", "/debug/top", "/v3/../cluster"]) {
    expect([path, (await sendOutdated({}, `GET ${path}`)).status]).toEqual([path, 503]);
  }
  const status = JSON.parse((await sendOutdated({}, "GET /status")).text);
  expect(status).toMatchObject({ isRoot: false, isCatchingUp: true });
  expect(status).not.toHaveProperty("isDiskFull");
});

test.each([
  [7, 7, "7"],
  [null, null, "NaN"],
])("the archive's lag of %p is reported as %p, and as %s in the metrics", async (...row) => {
  const [lagSeconds, inOverview, inMetrics] = row;
  const archived = new AuthWorld().start();
  const unknown = () => null;
  archived.member.edge.state.instruments.archive = new Proxy(
    { lagSeconds: () => lagSeconds, isApart: () => false, timeline: () => "", keyIds: () => [] },
    { get: (known, name) => known[name] ?? unknown },
  );
  const sendArchived = pagesOf(archived, { archive: "file:///archive" });
  const { archive } = JSON.parse((await sendArchived({}, "GET /cluster")).text);
  expect(archive.lagSeconds).toBe(inOverview);
  const { text } = await sendArchived({}, "GET /metrics");
  expect(text).toContain(`\ncairn_archive_lag_seconds ${inMetrics}\n`);
});
