import { afterEach, expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { until } from "../../../test/support/until.ts";
import { Background, silentLogger } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { isAnsweredEarly } from "./early-requests.ts";
import { Listener } from "./listener.ts";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

function setup(reusePort = false) {
  const clock = new SimClock();
  const served: string[] = [];
  const listener = new Listener({
    clock,
    background: new Background(clock),
    logger: silentLogger,
    url: "http://127.0.0.1:0",
    reusePort,
    fetch: (request) => {
      served.push(request.url);
      return new Response("served");
    },
  });
  cleanups.push(async () => {
    await until(() => listener.connectionCount === 0);
    await listener.stop(0);
  });
  listener.openEarly(1000);
  const port = () => (listener.address as { port?: number }).port;
  const request = async (paths = ["/"], headers = "") => {
    await until(() => port() !== undefined);
    const socket = connect(port()!, "127.0.0.1").on("error", () => {});
    cleanups.push(() => socket.destroy());
    await until(() => listener.connectionCount === 1);
    socket.write(paths.map((path) => `GET ${path} HTTP/1.1\r\nHost: a\r\n${headers}\r\n`).join(""));
    return socket;
  };
  return { clock, listener, served, port, request };
}

test("a port that opens early accepts connections, and serves them after the start", async () => {
  const { clock, listener, served, port, request } = setup();
  expect(port()).toBeUndefined();
  clock.advance(1000);
  const socket = await request();
  expect(served).toEqual([]);
  await listener.start();
  expect(String(await once(socket, "data"))).toStartWith("HTTP/1.1 200");
});

test.each(["/status", "/metrics", "/metrics?a=b"])(
  "a port that opens early serves %s, and nothing else on that connection",
  async (path) => {
    const { clock, served, request } = setup();
    clock.advance(1000);
    const socket = await request([path, "/kv/a"]);
    expect((await socket.toArray()).join("")).toMatch(/^HTTP.1.1 200.*connection: close/is);
    expect(served).toEqual([`http://a${path}`]);
  },
);

test.each([
  ["/console", 200],
  ["/console/keys?key=a", 200],
  ["/cluster", 503],
  ["/kv/console", 503],
  ["/consoles", 503],
  ["/metrics/../kv/a", 503],
])(
  "a port that opens early responds to the console's request for %s with %i",
  async (path, status) => {
    const { clock, served, request } = setup();
    clock.advance(1000);
    const socket = await request([path], status === 200 ? "" : "X-Requested-With: console\r\n");
    expect((await socket.toArray()).join("")).toStartWith(`HTTP/1.1 ${status}`);
    expect(served).toEqual(status === 200 ? [`http://a${path}`] : []);
  },
);

test("a gRPC connection waits for the start, even if a value looks like the console's header", () => {
  const value = "\r\nX-Requested-With: console\r\n\r\n";
  expect(isAnsweredEarly(Buffer.from(`PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n${value}`))).toBe(false);
  expect(isAnsweredEarly(Buffer.from(`PUT /kv/a HTTP/1.1\r\nHost: a\r\n\r\n${value}`))).toBe(false);
  expect(isAnsweredEarly(Buffer.from(`PUT /kv/a HTTP/1.1\r\nHost: a${value}`))).toBe(true);
});

test("a connection does not wait for the start for ever", async () => {
  const { clock, listener, served, request } = setup();
  clock.advance(1000);
  await request();
  clock.advance(5 * 60_000);
  await until(() => listener.connectionCount === 0);
  expect(served).toEqual([]);
});

test.each(["stopped", "shared"])("the port of a %s listener does not open early", async (kind) => {
  const { clock, listener, port } = setup(kind === "shared");
  if (kind === "stopped") await listener.stop(0);
  clock.advance(1000);
  await new Promise(setImmediate);
  expect(port()).toBeUndefined();
});

test("a listener that turns gRPC clients away still serves probes", async () => {
  const { listener, port } = setup();
  await listener.start();
  listener.refuseClients(true);
  const grpc = connect(port(), "127.0.0.1").resume();
  grpc.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  await once(grpc, "close");
  const response = await fetch(`http://127.0.0.1:${port()}/livez`, { keepalive: false });
  expect([grpc.bytesRead, await response.text()]).toEqual([0, "served"]);
});
