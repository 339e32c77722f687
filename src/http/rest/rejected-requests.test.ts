// Each rejected request stands beside the closest requests that are served.

import { expect, test } from "bun:test";
import {
  EtcdError,
  errLeaseNotFound,
  errPermissionDenied,
  errRequestTooManyRequests,
  errRoleNotFound,
  errTimeout,
  errUserNotFound,
  GrpcCode,
  RESTORE_CHUNK_BYTES_MAX,
} from "../../api/index.ts";
import { secured } from "../../server/testing/auth-world.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { newTestCall } from "../../server/testing/test-call.ts";
import { pacedClient, RequestCalls } from "./member-calls.ts";
import { restoreOperations } from "./restore.ts";
import { setup } from "./testing/rest-setup.ts";

const tags = (count) => Array.from({ length: count }, (_, at) => `"${1000 + at}"`).join();
const fields = (count) => Object.fromEntries(Array.from({ length: count }, (_, at) => [at, 0]));
const then = (...steps) => `{"then":${JSON.stringify(steps)}}`;
const EXPIRY = { expiresAt: "2030-01-01T00:00:00Z", ttlMs: 1000 };
const PUT_EXPIRY = { put: "k", value: "1", expiry: EXPIRY };
const DATE = { "if-unmodified-since": "Tue, 01 Jan 2030 00:00:00 GMT" };
const LINE = '{"key":"k","value":"other"}\n';

const shared = setup(new MemberWorld().start(), 2000);

test.each([
  ["PATCH /kv/k", /^405 .*GET, HEAD, PUT, DELETE/],
  ["GET /kv/", /^400 .*a key is required/],
  ["POST /increment/", /^400 .*a key is required/],
  ["POST /refresh/", /^400 .*a key is required/],
  ["DELETE /kv/?prefix", /^400 .*is required/],
  ["GET /kv/k?name=k", /^400 .*both in the path/],
  ["GET /kv/?name=k", /^200 1/],
  ["GET /kv/k?limit=1&limit=2", /^400 .*given twice/],
  ["GET /kv/k?list&limit=1&limit=1", /^200/],
  [`GET /kv/k?${Array(65).fill("stale").join("&")}`, /^400 .*too many parameters/],
  [`GET /kv/k?${Array(64).fill("stale").join("&")}`, /^200/],
  ["GET /kv/?list&exact", /^400 .*requires a key name/],
  ["GET /kv/k?list&exact", /^200 k/],
  ["GET /kv/k?exact", /^400 .*exact requires \?list/],
  ["GET /kv/k?tree&contains=k", /^400 .*contains requires \?list/],
  ["GET /kv/k?list&history", /^400 .*mutually exclusive/],
  ["GET /kv/k?list&tree", /^200/],
  ["GET /kv/k?history&after=a", /^400 .*after requires/],
  ["GET /kv/k?list&after=a", /^400 .*whole key/],
  ["GET /kv/k?tree&after=z", /^400 .*whole key/],
  ["GET /kv/k?list&after=", /^200 k/],
  ["GET /kv/%C3%A4?list&after=%C3%A4b", /^200/],
  ["GET /kv/k?list&ignore-case", /^400 .*ignore-case requires/],
  ["GET /kv/k?contains=k&ignore-case", /^400 .*ignore-case requires/],
  ["GET /kv/k?list&contains=K&ignore-case", /^200 k/],
  ["GET /kv/k?list&search=1&ignore-case", /^200 k/],
  ["GET /kv/k?separator=:", /^400 .*separator requires/],
  ["GET /kv/k?tree&list&separator=:", /^400 .*separator requires/],
  ["GET /kv/k?tree&separator=:", /^200/],
  ["GET /kv/k?list=export&limit=1", /^400 .*mutually exclusive/],
  ["GET /kv/k?at=1s&revision=2", /^400 .*mutually exclusive/],
  ["GET /kv/k?at=never", /^400 .*at: /],
  ["GET /kv/k?at=2001-01-01T00:00Z", /^4\d\d .*"error"/],
  ["GET /kv/k?list", /^400 .*single keys/, { "if-match": "*" }],
  ["GET /kv/k", /^200 1/, { "if-match": "*" }],
  ["GET /kv/k", /^200 1/, DATE],
  ["GET /watch/k", /^400 .*Last-Event-ID/, { "last-event-id": "x" }],
  ["PUT /kv/k", /^400 .*If-Unmodified-Since/, DATE, "2"],
  ["PUT /kv/k", /^200/, { ...DATE, "if-match": "*" }, "2"],
  ["PUT /kv/k", /^400 .*up to 32/, { "if-match": tags(33) }, "2"],
  ["PUT /kv/k", /^412/, { "if-match": tags(32) }, "2"],
  ["PUT /kv/k", /^400 .*up to 32/, { "if-none-match": '"1",x' }, "2"],
  ["PUT /kv/k", /^415/, { "content-type": "Multipart/Form-Data; boundary=a" }, "2"],
  ["PUT /kv/k", /^200/, { "content-type": "text/plain; was=multipart/form-data" }, "2"],
  ["PUT /kv/k", /^415/, { "content-encoding": "gzip" }, "2"],
  ["PUT /kv/k", /^400 .*Content-Range/, { "content-range": "bytes 0-0/2" }, "2"],
  ["PUT /kv/k", /^413 .*--max-request-bytes/, {}, "2".repeat(2001)],
  ["PUT /kv/k", /^413 /, { "content-length": "2001" }, "2"],
  ["PUT /kv/k", /^200/, { "content-length": "2000" }, "2".repeat(2000)],
  ["POST /import", /^413 .*cairn ctl import/, {}, "2".repeat(2001)],
  ["PUT /kv/k?keep-ttl&ttl=1m", /^400 .*keep-ttl cannot/, {}, "2"],
  ["PUT /kv/k?keep-ttl&lease=1", /^400 .*keep-ttl cannot/, {}, "2"],
  ["PUT /kv/k?ttl=1m&lease=1", /^400 .*mutually exclusive/, {}, "2"],
  ["PUT /kv/k?keep-ttl", /^200/, {}, "2"],
  ["DELETE /kv/k?prefix", /^400 .*single keys/, { "if-match": "*" }],
  ["DELETE /kv/k?prefix", /^400 .*single keys/, { "if-none-match": "*" }],
  ["DELETE /kv/k?prefix&seen=9&unchanged=9", /^400 .*mutually exclusive/],
  ["DELETE /kv/k?seen=9", /^400 .*requires \?prefix/],
  ["DELETE /kv/k", /^400 .*takes no body/, { "content-length": "6" }, "prefix"],
  ["DELETE /kv/k", /^200/, { "content-length": "1" }, "5"],
  ["POST /increment/k", /^400 .*takes no body/, { "content-length": "5" }, "a -15"],
  ["POST /increment/k", /^200 {"value":2/, { "content-length": "5" }, "a5 5a"],
  ["POST /txn", /^400 .*expiry requires lease/, {}, then(PUT_EXPIRY)],
  ["POST /txn", /^400 .*expiry requires/, {}, then({ ...PUT_EXPIRY, lease: "1", ttl: "1m" })],
  ["POST /txn", /^400 .*expiry req/, {}, then({ ...PUT_EXPIRY, lease: "1", "keep-ttl": true })],
  ["POST /txn", /^200/, {}, then({ ...PUT_EXPIRY, lease: "1" })],
  ["POST /txn", /^400 .*too many fields/, {}, JSON.stringify(fields(33))],
  ["POST /txn", /^400 .*unknown parameter/, {}, JSON.stringify(fields(32))],
  ["POST /txn", /^400 .*too many fields/, {}, then(fields(33))],
  ["POST /txn", /^400 .*must be {put/, {}, then(fields(32))],
  ["POST /txn", /^400 .*too many operations/, {}, then(...Array(129).fill({ get: "k" }))],
  ["POST /txn", /^200/, {}, then(...Array(128).fill({ get: "k" }))],
  ["POST /txn", /^400 .*must be {put/, {}, then(null)],
  ["POST /txn", /^400 .*duplicate field/, {}, '{"if":[{"key":"k","exists":false}],"if":[]}'],
  ["POST /txn", /^400 .*unpaired surrogate/, {}, then({ put: "k", value: "\ud800" })],
  ["POST /copy/none?to=k", /^404/],
  ["POST /copy/k?to=l&overwrite&skip-existing", /^400 .*mutually exclusive/],
  ["POST /import?no-header", /^409/, {}, LINE],
  ["POST /import?no-header&skip-existing", /^200 .*"existing":1/, {}, LINE],
])("%s gives %p", async (line, expected, ...request) => {
  const { world, textNow } = shared;
  await textNow("PUT /kv/k", {}, "1");
  const revision = world.member.state.store.revision();
  const text = await textNow(line, ...request);
  expect(text).toMatch(expected);
  if (!text.startsWith("200")) expect(world.member.state.store.revision()).toBe(revision);
});

test.each([
  [{ created: 2 }, { created: 3 }],
  [{ revision: 3 }, { revision: 2 }],
  [{ version: 2 }, { version: 3 }],
  [{ value: "new" }, { value: "old" }],
  [{ lease: "1", is: "!=" }, { lease: "1" }],
  [{ exists: true }, { exists: false }],
  [
    { exists: false, is: "!=" },
    { exists: true, is: "!=" },
  ],
])("the condition %j of a transaction holds, and %j does not", async (holding, failing) => {
  const { textNow } = setup();
  for (const value of ["old", "new"]) await textNow("PUT /kv/k", {}, value);
  const check = (condition) =>
    textNow("POST /txn", {}, JSON.stringify({ if: [{ key: "k", ...condition }] }));
  expect(await check(holding)).toContain('"succeeded":true');
  expect(await check(failing)).toContain('"succeeded":false');
});

test("a restore reaches the member only with one source, a valid ID and a small chunk", async () => {
  const [begin, , upload] = restoreOperations;
  const run = (operation, query, id = "", bytes = 0) => {
    const call = { query, name: Buffer.from(id), body: new Uint8Array(bytes) };
    const member = { restore: async (_caller, { source = "uploaded" }) => ({ source }) };
    return Promise.try(() => operation.run({ ...call, member })).then(
      async (response) => (await response.json()).source,
      (error) => error.status,
    );
  };
  for (const query of [{}, { size: 0 }, { revision: 0 }, { time: 1, revision: 1 }]) {
    expect(await run(begin, query)).toBe(400);
  }
  expect(await run(begin, { size: 7 })).toEqual({ sizeBytes: 7 });
  expect(await run(begin, { time: 7 })).toEqual({ wallMs: 7 });
  expect(await run(begin, { revision: 7 })).toEqual({ revision: 7 });
  const id = "a".repeat(32);
  expect(await run(upload, {}, "other")).toBe(404);
  expect(await run(upload, {}, id, RESTORE_CHUNK_BYTES_MAX)).toBe("uploaded");
  expect(await run(upload, {}, id, RESTORE_CHUNK_BYTES_MAX + 1)).toBe(413);
});

test("a body that never ends is rejected, and nothing is written", async () => {
  const { world, send } = setup();
  const body = new ReadableStream({ start: (source) => source.enqueue(Buffer.from("half")) });
  const response = send("PUT /kv/k", {}, body);
  while (Bun.peek.status(response) === "pending") {
    await world.complete(new Promise(setImmediate));
    world.clock.advance(30_000);
  }
  expect([(await response).status, world.get("k")]).toEqual([408, null]);
});

const { code: BUSY_CODE, message: BUSY } = errRequestTooManyRequests;

// An error that a route handles must not hide the others, nor turn them into a result.
test.each([
  ["GET /access", "auth.userGet", errUserNotFound, /^200 .*"users":\[{"name":"root"/],
  ["GET /access", "auth.roleGet", errRoleNotFound, /^200 .*"roles":\[/],
  ["GET /access", "auth.userGet", errTimeout, /^aborted/],
  ["GET /leases", "lease.leaseLeases", errTimeout, /^503 .*timed out/],
  ["GET /kv/a/?tree", "kv.range", errTimeout, /^503 .*timed out/],
  ["GET /kv/a/?list", "kv.range", errTimeout, /^503 .*timed out/],
  ["GET /watch/a/?revision=2", "kv.range", errTimeout, /^503 .*timed out/],
  ["POST /refresh/a/k", "lease.leaseKeepAlive", errLeaseNotFound, /^404 .*no such key/],
  ["POST /refresh/a/k", "lease.leaseKeepAlive", errPermissionDenied, /^403/],
  ["POST /locks/a/l", "lock.lock", errPermissionDenied, /^403/],
  ["POST /locks/a/l", "lock.lock", errLeaseNotFound, /^404 .*lost its place/],
  ["GET /kv/a/k", "auth.authenticate", errRequestTooManyRequests, /^429 .*to log in/],
  ["GET /kv/a/k", "auth.authenticate", new EtcdError(BUSY_CODE, "other"), /^500 .*other/],
  ["GET /kv/a/k", "auth.authenticate", new EtcdError(GrpcCode.Internal, BUSY), /^500/],
])("%s after a failure of %s (%#)", async (line, method, error, expected) => {
  const world = secured();
  const [service, name] = method.split(".");
  const serve = world.member.api[service][name];
  let failuresLeft = 0;
  world.member.api[service][name] = (request, call) =>
    failuresLeft-- > 0 ? call.fail(error) : serve(request, call);
  const { textNow } = setup(world);
  await textNow("PUT /kv/a/k?ttl=1h", { authorization: world.login("ann", "word") }, "1");
  failuresLeft = 1;
  const response = textNow(line, { authorization: `Basic ${btoa("root:secret")}` });
  expect(await response.catch(() => "aborted")).toMatch(expected);
});

test("a fault of the program is not counted as a rejection of the caller", async () => {
  const noted = [];
  const fault = new RangeError();
  const services = {
    kv: {
      range() {
        throw fault;
      },
    },
  };
  const { clock, member } = shared.world;
  const rejections = { note: (...rejection) => noted.push(rejection) };
  const calls = new RequestCalls({
    services,
    clock,
    background: member.edge.background,
    rejections,
  });
  const reading = pacedClient(calls, newTestCall().context).kv.range({ key: Buffer.from("k") });
  await expect(shared.world.complete(reading)).rejects.toBe(fault);
  expect(noted).toEqual([]);
});

test("an export without keys can be imported", async () => {
  const file = (await shared.textNow("GET /kv/none/?list=export")).slice("200 ".length);
  expect(await shared.textNow("POST /import", {}, file)).toStartWith("200");
});

test("a lock whose key is deleted as it is granted is not reported as held", async () => {
  const world = new MemberWorld().start();
  world.member.api.lock.lock = (_request, call) => call.succeed({ header: {} });
  expect(await setup(world).textNow("POST /locks/l")).toMatch(/^404 .*lost its place/);
  expect(world.member.state.lessor.count()).toBe(0);
});

test("an increment that cannot be added fails alone", async () => {
  const { world, send, textNow } = setup();
  await textNow("PUT /kv/n", {}, String(Number.MAX_SAFE_INTEGER - 3));
  const sent = [1, 1, 5, 1].map((amount) => send(`POST /increment/n?by=${amount}`));
  const responses = await world.complete(Promise.all(sent));
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 409, 200]);
});
