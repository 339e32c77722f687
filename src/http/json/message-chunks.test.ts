// The chunks that a client sees on a real socket.
import { afterEach, expect, test } from "bun:test";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { startFixture } from "../../../test/support/grpc-fixture.ts";
import { ChunkedResponse } from "../../../test/support/http-chunks.ts";
import { until } from "../../../test/support/until.ts";
import { encodeRangeResponse, encodeWatchResponse } from "../../api/generated/messages.ts";
import { encoded, errNoLeader, METHODS, PieceReader } from "../../api/index.ts";
import { encodeJson, measureJson } from "../../api/json/index.ts";
import { budget, runSteps, STEP_UNITS } from "../../base/budget.ts";
import { testApplication } from "../testing/application.ts";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function serve() {
  const app = testApplication();
  const { listener, port } = await startFixture({}, { fetch: app.handler });
  cleanups.push(() => listener.stop(0));
  const openStream = async (path = "/v3/watch") => {
    const count = app.fake.streams.length;
    const response = new ChunkedResponse(port, path, {});
    cleanups.push(() => response.socket.destroy());
    await until(() => app.fake.streams.length > count);
    return { response, call: app.fake.streams.at(-1).call };
  };
  return { app, listener, port, openStream };
}

const event = (valueBytes: number) => ({
  kv: { key: Buffer.from("k"), value: Buffer.alloc(valueBytes, 1) },
});
const part = (valueBytes: number) => [
  encoded(encodeWatchResponse, { events: [event(valueBytes)] }),
];
const valueSizes = ({ result }) => result.events.map(({ kv }) => atob(kv.value).length);

test("each message of a stream is one chunk, whatever its size and however many are waiting", async () => {
  const { app, openStream } = await serve();
  const { response, call } = await openStream("/v3/watch?heartbeat=1");
  const sizes = [1, 2, 4000, 4100, 50_000, 3, 1_500_000, ...Array(1000).fill(10), 70_000];
  for (const size of sizes) call.send({ events: [event(size)] });
  await until(() => response.chunks.length > 0 && call.queuedBytes === 0);
  for (const repeats of [1, 5000]) call.send({ cancel_reason: "ü<\n😀".repeat(repeats) });
  app.clock.advance(1000);
  call.fail(errNoLeader);
  const [heartbeat, ...messages] = (await response.finished()).messages();
  expect(heartbeat).toEqual({});
  expect(messages.slice(0, -3).flatMap(valueSizes)).toEqual(sizes);
  expect(messages.at(-2).result.cancel_reason).toBe("ü<\n😀".repeat(5000));
  expect(messages.at(-1).error.code).toBe(14);
  expect(response.chunks.filter((chunk) => !chunk.endsWith("}\n"))).toEqual([]);
  expect(response.isComplete).toBe(true);
});

test("a unary response has a Content-Length up to 2 KiB, and is one chunk beyond that", async () => {
  const { app, port } = await serve();
  for (const size of [1000, 2000, 10_000, 1_000_000]) {
    await app.post("/v3/kv/put", JSON.stringify({ key: "aw==", value: btoa("v".repeat(size)) }));
    const response = await new ChunkedResponse(port, "/v3/kv/range", { key: "aw==" }).finished();
    expect(response.messages().map(({ kvs }) => atob(kvs[0].value).length)).toEqual([size]);
    expect(response.head).toContain(size === 1000 ? "content-length" : "chunked");
  }
});

test("a message in parts is one chunk, and an error within it is a chunk of its own", async () => {
  const { openStream } = await serve();
  const { response, call } = await openStream();
  const parts = [part(100_000), part(1), part(200_000)];
  const sizes = parts.map((pieces, index) => runSteps(call.measurePart(pieces, index === 0)));
  const measuredBytes = sizes.reduce((sum, size) => sum + size);
  for (const [index, pieces] of parts.entries()) call.sendPart(pieces, 2 - index, measuredBytes);
  call.sendPart(parts[0], 2, measuredBytes);
  call.fail(errNoLeader);
  const [whole, interrupted, error] = (await response.finished()).chunks;
  expect(valueSizes(JSON.parse(whole))).toEqual([100_000, 1, 200_000]);
  expect(interrupted).toBe(`${whole.slice(0, sizes[0]).padEnd(whole.length - 1)}\n`);
  expect(JSON.parse(error).error.code).toBe(14);
  expect(response.isComplete).toBe(true);
});

test("HTTP/1.0 gets the messages without chunks", async () => {
  const { app, port } = await serve();
  const socket = connect(port, "127.0.0.1");
  socket.write("POST /v3/watch HTTP/1.0\r\nContent-Length: 2\r\n\r\n{}");
  await until(() => app.fake.streams.length > 0);
  app.fake.streams[0].call.send({ created: true });
  app.fake.streams[0].call.end();
  expect(await text(socket)).toEndWith('\r\n\r\n{"result":{"created":true}}\n');
});

test("at shutdown a watch ends with the final chunk, but a snapshot is cut off", async () => {
  const { listener, openStream } = await serve();
  const watch = await openStream();
  const snapshot = await openStream("/v3/maintenance/snapshot");
  watch.call.send({ created: true });
  snapshot.call.send({ blob: Buffer.from("a") });
  await until(() => snapshot.response.chunks.length > 0);
  const stopped = listener.stop(Number.POSITIVE_INFINITY);
  await watch.response.finished();
  expect(watch.response.isComplete).toBe(true);
  expect(watch.response.messages()).toEqual([{ result: { created: true } }]);
  expect([watch.call.aborted, snapshot.call.aborted]).toEqual([true, false]);
  await Promise.all([listener.stop(0), stopped]);
  expect((await snapshot.response.finished()).isComplete).toBe(false);
});

test("at shutdown a keep-alive stream ends with an error line and the final chunk", async () => {
  const { listener, openStream } = await serve();
  const { response, call } = await openStream("/v3/lease/keepalive");
  call.send({ TTL: 5 });
  await listener.stop(60_000);
  expect((await response.finished()).isComplete).toBe(true);
  expect(response.messages().at(-1).error.code).toBe(14);
});

test("a large response is measured exactly, in short steps", () => {
  const { responseType } = METHODS.find(({ name }) => name === "Range");
  const kvs = Array.from({ length: 5000 }, (_, index) => event(index % 7).kv);
  const bytes = encoded(encodeRangeResponse, { kvs: [...kvs, event(1_000_000).kv], count: 5001 });
  const pieces = [bytes.subarray(0, 70_000), bytes.subarray(70_000)];
  const steps = measureJson(responseType, new PieceReader(pieces));
  let step = { done: false, value: 0 };
  let stepCount = 0;
  for (; !step.done; stepCount++) {
    const before = budget.total;
    budget.renew();
    step = steps.next();
    expect(budget.total - before).toBeLessThan(2 * STEP_UNITS);
  }
  expect(stepCount).toBeGreaterThan(3);
  expect(step.value).toBe([...encodeJson(responseType, new PieceReader(pieces))].join("").length);
});
