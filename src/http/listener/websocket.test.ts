// WebSockets on the gateway's paths: every answer here is what etcd 3.5.30 gives to the same messages.
import { afterEach, expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { type FixtureOptions, startFixture } from "../../../test/support/grpc-fixture.ts";
import { until } from "../../../test/support/until.ts";
import { ByteBudget, OutputPool } from "../http2/index.ts";
import { DEFAULT_KEEPALIVE } from "../index.ts";
import { testApplication } from "../testing/application.ts";
import { HeaderTimeout } from "./header-timeout.ts";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function serve(options: FixtureOptions = {}) {
  const app = testApplication();
  const { listener, port } = await startFixture(
    {},
    { fetch: app.handler, webSocketBytesMax: () => 100_000, ...options },
  );
  cleanups.push(() => listener.stop(0));
  return { app, port, listener };
}

/** A client that keeps what it hears. */
async function open(port: number, path: string, options: Bun.WebSocketOptions = {}) {
  const client = new WebSocket(`ws://127.0.0.1:${port}${path}`, options);
  cleanups.push(() => client.close());
  const heard: string[] = [];
  client.onmessage = ({ data }) => heard.push(data);
  const closed = once(client, "close").then(([event]) => (event as CloseEvent).code);
  await once(client, "open");
  return { client, heard, closed };
}

const KEY = '{"key":"YQ==","value":"Yg=="}';

test("a watch takes a request and gives a result in each message", async () => {
  const { app, port } = await serve();
  const { client, heard, closed } = await open(port, "/v3/watch");
  await until(() => app.fake.streams.length === 1);
  const { call, received } = app.fake.streams[0]!;
  client.send('{"create_request":{"key":"YQ=="}}');
  client.send('{"create_request":{"key":"Yg=="}}');
  await until(() => received.length === 2);
  call.send({ created: true });
  await until(() => heard.length === 1);
  call.send({ watch_id: 1 });
  call.send({ watch_id: 2 });
  await until(() => heard.length === 3);
  const results = ['{"result":{"created":true}}', '{"result":{"watch_id":"1"}}'];
  expect(heard).toEqual([...results, '{"result":{"watch_id":"2"}}']);
  call.end();
  expect(await closed).toBe(1006);
});

test("the header timeout does not apply to a WebSocket", async () => {
  using stop = spyOn(HeaderTimeout.prototype, "stop");
  const { port } = await serve();
  await open(port, "/v3/watch");
  expect(stop).toHaveBeenCalled();
});

test("the service hears when the client leaves", async () => {
  const { app, port, listener } = await serve();
  const { client } = await open(port, "/v3/watch");
  await until(() => app.fake.streams.length === 1);
  client.close();
  await until(() => app.fake.streams[0]!.call.aborted);
  await until(() => listener.connectionCount === 0);
});

test("a unary call is answered after one message, errors too", async () => {
  const { app, port } = await serve();
  for (const [path, message, answer] of [
    ["/v3/kv/put", KEY, /^{"header":.*}$/],
    [
      "/v3beta/kv/put",
      "{}",
      /^{"code":3, "error":"etcdserver: key is not provided", "message":"etcdserver: key is not provided"}$/,
    ],
    ["/v3/nothing", "{}", /^{"code":5, "error":"Not Found", "message":"Not Found"}$/],
  ] as const) {
    const { client, heard, closed } = await open(port, path);
    client.send(message);
    expect(await closed).toBe(1006);
    expect(heard).toEqual([expect.stringMatching(answer)]);
  }
  expect(app.fake.store.size).toBe(1);
});

test.each([
  ["a protocol", { protocols: ["Bearer", "to.ken"] }, "to.ken", "Bearer"],
  ["a cookie", { headers: { cookie: "a=b; token=to.ken" } }, "to.ken", ""],
  ["nothing", { headers: { authorization: "x", "grpc-timeout": "1S" } }, null, ""],
])("the token comes from %s", async (_name, options, token, protocol) => {
  const { app, port } = await serve();
  const { client, closed } = await open(port, "/v3/kv/put", options);
  expect(client.protocol).toBe(protocol);
  client.send(KEY);
  await closed;
  expect(app.fake.contexts[0]?.token).toBe(token);
  expect(app.fake.contexts[0]?.deadlineMs).toBe(Number.POSITIVE_INFINITY);
});

test("a message that is too long ends the connection", async () => {
  const { app, port } = await serve();
  const { client, closed } = await open(port, "/v3/watch");
  client.send("x".repeat(100_001));
  expect(await closed).toBe(1009);
  await until(() => app.fake.streams[0]!.call.aborted);
});

const HANDSHAKE =
  "GET /v3/watch HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n" +
  "sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";

test.each([
  [403, "https://named.example", "https://other.example"],
  [403, "https://named.example", "http://a:8080"],
  [403, "https://named.example", "null"],
  [101, "https://named.example", "https://named.example"],
  [101, "https://named.example", "http://a"],
  [101, "https://named.example", "wss://A:443/"],
  [101, "https://named.example", "a"],
  [101, "https://named.example", null],
  [101, "*", "https://other.example"],
])("unlike in etcd, a handshake gets %d with --cors=%s from %s", async (status, cors, origin) => {
  const { port } = await serve({ fetch: testApplication({ corsOrigins: [cors] }).handler });
  const socket = connect(port, "127.0.0.1");
  cleanups.push(() => socket.destroy());
  socket.write(origin ? HANDSHAKE.replace("host:", `origin: ${origin}\r\nhost:`) : HANDSHAKE);
  expect(String(await once(socket, "data"))).toStartWith(`HTTP/1.1 ${status} `);
  if (status === 403) await once(socket, "close");
});

test("a client that answers no ping is given up", async () => {
  const { port } = await serve({
    keepalive: { ...DEFAULT_KEEPALIVE, intervalMs: 10, timeoutMs: 10 },
  });
  const socket = connect(port, "127.0.0.1");
  let heard = "";
  socket.on("data", (bytes: Buffer) => {
    heard += bytes.toString("latin1");
  });
  socket.write(HANDSHAKE);
  await once(socket, "close");
  expect(heard).toStartWith("HTTP/1.1 101 ");
  // An empty ping is all that came after the handshake.
  expect(heard).toEndWith("\r\n\r\n\x89\0");
});

/** More than sockets and queues hold. */
const BYTES_MAX = 32 * 1024 * 1024;

test("what a client does not read stops the service", async () => {
  const { app, port } = await serve();
  const socket = connect(port, "127.0.0.1");
  cleanups.push(() => socket.destroy());
  socket.write(HANDSHAKE);
  await once(socket, "data");
  socket.pause();
  const { call } = app.fake.streams[0]!;
  const message = { watch_id: 1, cancel_reason: "x".repeat(50_000) };
  let sentBytes = 0;
  let quietTurns = 0;
  const send = (): void => {
    quietTurns = 0;
    do sentBytes += 50_000;
    while (sentBytes < BYTES_MAX && call.send(message));
  };
  call.onDrain(send);
  send();
  for (let turn = 0; turn < 10_000 && quietTurns < 100; turn++) {
    quietTurns++;
    await new Promise<void>((resolve) => setImmediate(resolve));
  }
  expect(quietTurns).toBe(100);
  expect(sentBytes).toBeLessThan(BYTES_MAX);
});

test("other upgrades are not taken up, and none where there is no gateway", async () => {
  const { port } = await serve();
  const asked = { connection: "upgrade", upgrade: "h2c" };
  const url = `http://127.0.0.1:${port}`;
  const plain = await fetch(`${url}/v3/kv/put`, { method: "POST", body: KEY, headers: asked });
  expect(plain.status).toBe(200);
  const without = await serve({ webSocketBytesMax: undefined });
  const socket = connect(without.port, "127.0.0.1");
  cleanups.push(() => socket.destroy());
  socket.write(HANDSHAKE);
  const [answer] = (await once(socket, "data")) as [Buffer];
  expect(answer.toString()).toStartWith("HTTP/1.1 501 Not Implemented\r\n");
});

test("a message that is still on its way counts as an unfinished request", async () => {
  const requests = new ByteBudget();
  const { app, port } = await serve({ pool: new OutputPool(new ByteBudget(), requests) });
  const socket = connect(port, "127.0.0.1");
  cleanups.push(() => socket.destroy());
  const handshake = ["Host: a", "Upgrade: websocket", "Connection: Upgrade"];
  const key = `Sec-WebSocket-Key: ${"a".repeat(22)}==`;
  const fields = [...handshake, "Sec-WebSocket-Version: 13", key];
  socket.write(`GET /v3/watch HTTP/1.1\r\n${fields.join("\r\n")}\r\n\r\n`);
  await until(() => app.fake.streams.length === 1);
  // A masked text frame of 50,000 bytes, whose mask is zero.
  const text = `{"create_request":{"key":"YQ=="}}`.padEnd(50_000);
  const head = Buffer.from([0x81, 0xfe, 50_000 >> 8, 50_000 & 255, 0, 0, 0, 0]);
  socket.write(Buffer.concat([head, Buffer.from(text.slice(0, 40_000))]));
  await until(() => requests.bytes >= 40_000);
  socket.write(text.slice(40_000));
  await until(() => app.fake.streams[0]!.received.length === 1);
  await until(() => requests.bytes === 0);
});

test("a long result is one message, although it is sent in fragments", async () => {
  const { app, port } = await serve();
  const { heard } = await open(port, "/v3/watch");
  await until(() => app.fake.streams.length === 1);
  const value = Buffer.alloc(600_000, "v");
  app.fake.streams[0]!.call.send({ events: [{ kv: { value } }] });
  app.fake.streams[0]!.call.send({ watch_id: 1 });
  await until(() => heard.length === 2);
  expect(JSON.parse(heard[0]!).result.events[0].kv.value).toBe(value.toBase64());
});
