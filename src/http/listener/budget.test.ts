/** Clients that ask for much and read nothing, against a process-wide budget, over real sockets. */
import { afterEach, expect, test as quickTest } from "bun:test";
import { once } from "node:events";
import * as http2 from "node:http2";
import * as net from "node:net";
import {
  envelope,
  type Fixture,
  rangeMessage,
  rawCall,
  startFixture,
} from "../../../test/support/grpc-fixture.ts";
import { long } from "../../../test/support/marks.ts";
import { until } from "../../../test/support/until.ts";
import type { RangeRequest, RangeResponseInit, UnaryCall } from "../../api/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import { sizedResponse } from "../fetch/sized-response.ts";
import { ByteBudget, OutputPool } from "../index.ts";
import { testApplication } from "../testing/application.ts";

const { test } = long;

const RANGE = "/etcdserverpb.KV/Range";
const MEBI = 1024 * 1024;
const BUDGET_BYTES = 16 * MEBI;
/** More than half of the budget, even without the part that the kernel keeps for a reader that does not read. */
const PAGE_BYTES = 14 * MEBI;
const LIST = new Uint8Array(MEBI);
const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

/** Seconds pass when the test says so. */
class ReviewClock extends BunClock {
  readonly reviews: (() => void)[] = [];

  override setTimer(delayMs: number, fire: () => void) {
    if (delayMs !== 1000) return super.setTimer(delayMs, fire);
    this.reviews.push(fire);
    return { cancel: () => {} };
  }
}

/** The key "list" brings 1 MiB, others their own key. */
function range(request: RangeRequest, call: UnaryCall<RangeResponseInit>): void {
  const isList = Buffer.from(request.key).toString() === "list";
  call.succeed({ kvs: [{ key: request.key, value: isList ? LIST : request.key }], count: 1 });
}

async function start(clock: BunClock): Promise<{ fixture: Fixture; budget: ByteBudget }> {
  const budget = new ByteBudget(BUDGET_BYTES);
  const sized = () =>
    new Response("x".repeat(PAGE_BYTES), { headers: { "content-length": String(PAGE_BYTES) } });
  const fixture = await startFixture(
    { range },
    { clock, pool: new OutputPool(budget), fetch: sized },
  );
  cleanups.push(() => fixture.listener.stop(0));
  return { fixture, budget };
}

function connect(port: number): http2.ClientHttp2Session {
  const session = http2.connect(`http://127.0.0.1:${port}`);
  session.on("error", () => {});
  cleanups.push(() => session.destroy());
  return session;
}

/** Asks for a list and reads nothing of it; counts into `outcome` how it went. */
function unreadList(session: http2.ClientHttp2Session, outcome: { answered: number }): void {
  const stream = session.request({
    ":method": "POST",
    ":path": RANGE,
    "content-type": "application/grpc",
    te: "trailers",
  });
  stream.on("error", () => {});
  stream.on("response", () => {
    outcome.answered++;
  });
  stream.end(envelope(rangeMessage("list")));
}

const ask = (session: http2.ClientHttp2Session, key: string) =>
  rawCall(session, RANGE, [envelope(rangeMessage(key))]);

test("unread lists stay within the budget, others are served, and the worst are closed in time", async () => {
  const clock = new ReviewClock();
  const { fixture, budget } = await start(clock);
  const healthy = connect(fixture.port);
  expect((await ask(healthy, "a")).code).toBe("0");
  const sessions = Array.from({ length: 10 }, () => connect(fixture.port));
  const outcome = { answered: 0 };
  for (let round = 0; round < 8; round++) {
    for (const session of sessions) unreadList(session, outcome);
    expect((await ask(healthy, `k${round}`)).code).toBe("0");
    expect(budget.bytes).toBeLessThan(BUDGET_BYTES + MEBI);
  }
  await until(() => outcome.answered === 80);
  expect(budget.bytes).toBeGreaterThan(BUDGET_BYTES / 2);
  expect(budget.bytes).toBeLessThan(BUDGET_BYTES + MEBI);
  const refused = await ask(sessions[0]!, "list");
  expect([refused.code, refused.message]).toEqual(["8", "etcdserver: too many requests"]);
  expect((await ask(healthy, "z")).code).toBe("0");

  for (let i = 0; i < 5; i++) clock.reviews.shift()!();
  await until(() => budget.bytes <= BUDGET_BYTES / 2);
  await until(() => sessions.some((session) => session.destroyed));
  expect(sessions.every((session) => session.destroyed)).toBe(false);
  expect((await ask(healthy, "list")).body.length).toBeGreaterThan(MEBI);
  for (const session of sessions) session.destroy();
  await until(() => budget.bytes === 0);
});

test("unread answers over HTTP/1.1 count as well", async () => {
  const { fixture, budget } = await start(new ReviewClock());
  const sockets: net.Socket[] = [];
  for (let i = 0; i < 10; i++) {
    const socket = net.connect(fixture.port, "127.0.0.1");
    socket.on("error", () => {});
    cleanups.push(() => socket.destroy());
    socket.pause();
    socket.write("GET /a HTTP/1.1\r\nhost: x\r\n\r\n".repeat(4));
    sockets.push(socket);
  }
  await until(() => budget.bytes > BUDGET_BYTES / 2);
  const healthy = connect(fixture.port);
  expect((await ask(healthy, "a")).code).toBe("0");
  expect(budget.bytes).toBeLessThan(BUDGET_BYTES + MEBI);
  for (const socket of sockets) socket.destroy();
  await until(() => budget.bytes === 0);
  const whole = await fetch(`http://127.0.0.1:${fixture.port}/b`);
  expect((await whole.text()).length).toBe(PAGE_BYTES);
  await until(() => budget.bytes === 0);
});

/** Starts a listener that echoes the path and the body of each request, once `held` is resolved. */
async function startPipelined(budgetBytes: number, unheldPath = "") {
  const budget = new ByteBudget(budgetBytes);
  const held = Promise.withResolvers();
  const served = [];
  const handler = async (request) => {
    const { pathname } = new URL(request.url);
    served.push(pathname);
    if (pathname !== unheldPath) await held.promise;
    return sizedResponse(`<${pathname} ${(await request.text()).length}>`, 200, {});
  };
  const pool = new OutputPool(budget);
  const { listener, port } = await startFixture(
    {},
    { clock: new ReviewClock(), pool, fetch: handler },
  );
  cleanups.push(() => listener.stop(0));
  const socket = net.connect(port, "127.0.0.1").on("error", () => {});
  cleanups.push(() => socket.destroy());
  let received = "";
  socket.on("data", (data) => (received += data));
  const expected = [];
  const send = (count, body = "") => {
    let text = "";
    for (let i = 0; i < count; i++) {
      text += `PUT /${expected.length} HTTP/1.1\r\nhost: x\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
      expected.push(`</${expected.length} ${body.length}>`);
    }
    socket.write(text);
  };
  const expectAllResponses = async (otherBytes = 0) => {
    held.resolve();
    await until(() => socket.destroyed || received.endsWith(expected.at(-1)));
    expect(received.match(/<.*?>/g)).toEqual(expected);
    expect(served).toEqual(expected.map((_, i) => `/${i}`));
    await until(() => budget.bytes === otherBytes);
  };
  return { budget, listener, port, socket, served, send, expectAllResponses };
}

quickTest("a pipeline runs one request at a time, and is not read meanwhile", async () => {
  const { budget, port, socket, served, send, expectAllResponses } = await startPipelined(
    8 * MEBI,
    "/0",
  );
  send(300);
  await Promise.race([once(socket, "data"), once(socket, "close")]);
  send(3, "x".repeat(300_000));
  // Another connection takes several turns, in which the first one would be read.
  await once(net.connect(port, "127.0.0.1").end("bad\r\n\r\n").resume(), "close");
  expect(served).toEqual(["/0", "/1"]);
  expect(budget.bytes).toBe(298 * 2048);
  await expectAllResponses();
});

quickTest(
  "a client that leaves its pipeline has its writes served, and frees the room",
  async () => {
    const { budget, socket, served, send } = await startPipelined(8 * MEBI);
    send(100);
    await until(() => budget.bytes === 99 * 2048);
    socket.end();
    await until(() => served.length === 100);
    expect(budget.bytes).toBe(0);
  },
);

quickTest("a short pipeline is served while others have filled the budget", async () => {
  const { budget, served, socket, send, expectAllResponses } = await startPipelined(MEBI);
  budget.open().add(MEBI);
  send(10);
  await until(() => socket.destroyed || budget.bytes >= MEBI + 9 * 2048);
  expect(served.length).toBe(1);
  await expectAllResponses(MEBI);
});

quickTest("a pipeline without room to wait is closed, and its rest never runs", async () => {
  const { budget, listener, socket, served, send } = await startPipelined(MEBI);
  budget.open().add(MEBI);
  send(100);
  await until(() => socket.destroyed && budget.bytes === MEBI);
  expect(served.length).toBe(1);
  expect(listener.ended.counts.with("unread_answers").value).toBe(1);
});

test("unfinished requests stay within a budget, short ones go on, and who leaves them is closed in time", async () => {
  const clock = new ReviewClock();
  const requests = new ByteBudget(BUDGET_BYTES);
  const fixture = await startFixture(
    {},
    { clock, pool: new OutputPool(new ByteBudget(), requests) },
  );
  cleanups.push(() => fixture.listener.stop(0));
  const healthy = connect(fixture.port);
  // A megabyte and a half each, of which the last byte never comes.
  const unfinished = envelope(new Uint8Array(1.5 * MEBI)).subarray(0, -1);
  const sessions = Array.from({ length: 10 }, () => connect(fixture.port));
  for (const session of sessions) {
    for (let i = 0; i < 4; i++)
      void rawCall(session, RANGE, [unfinished], {}, false).catch(() => {});
    expect((await ask(healthy, "a")).code).toBe("0");
    expect(requests.bytes).toBeLessThan(BUDGET_BYTES + MEBI);
  }
  await until(() => requests.bytes > BUDGET_BYTES / 2);
  await until(() => {
    clock.reviews.shift()?.();
    return requests.bytes <= BUDGET_BYTES / 2;
  });
  expect(fixture.listener.ended.counts.with("slow_request").value).toBeGreaterThan(0);
  expect(healthy.destroyed).toBe(false);
  for (const session of sessions) session.destroy();
  await until(() => requests.bytes === 0);
});

test("unfinished JSON bodies are in the budget of requests over HTTP/1.1 and HTTP/2", async () => {
  const clock = new ReviewClock();
  const requests = new ByteBudget(BUDGET_BYTES);
  const pool = new OutputPool(new ByteBudget(), requests);
  const fixture = await startFixture({}, { clock, pool, fetch: testApplication().handler });
  cleanups.push(() => fixture.listener.stop(0));
  const piece = Buffer.alloc(1.5 * MEBI, " ");
  for (let i = 0; i < 10; i++) {
    const socket = net.connect(fixture.port, "127.0.0.1");
    socket.on("error", () => {});
    cleanups.push(() => socket.destroy());
    socket.write(`POST /v3/kv/put HTTP/1.1\r\nhost: x\r\ncontent-length: ${2 * MEBI}\r\n\r\n`);
    socket.write(piece);
    const stream = connect(fixture.port).request({ ":method": "POST", ":path": "/v3/kv/put" });
    stream.on("error", () => {});
    stream.write(piece);
  }
  await until(() => requests.bytes > BUDGET_BYTES / 2);
  expect(requests.bytes).toBeLessThan(BUDGET_BYTES + MEBI);
  const short = await fetch(`http://127.0.0.1:${fixture.port}/v3/kv/put`, {
    method: "POST",
    body: '{"key":"YQ=="}',
  });
  expect(short.status).toBe(200);
  for (const leave of cleanups.splice(1)) leave();
  await until(() => requests.bytes === 0);
});
