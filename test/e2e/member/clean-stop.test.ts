// A member gets SIGTERM while clients that do not read have large responses open.

import { expect } from "bun:test";
import { once } from "node:events";
import { request as requestHttp1 } from "node:http";
import { connect } from "node:http2";
import { encoded, encodeRangeRequest, encodeWatchRequest } from "../../../src/api/index.ts";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { freePort } from "../../support/cluster/ports.ts";
import { envelope } from "../../support/grpc-fixture.ts";
import { long } from "../../support/marks.ts";

const KEY_COUNT = 16;
const VALUE_BYTES = 1_000_000;
/** Gives a request timeout of 105 seconds. */
const ELECTION_MS = 50_000;
const PROMPT_STOP_MS = 90_000;

const range = { key: Buffer.from("a"), range_end: Buffer.from("b") };
const jsonRange = { key: btoa("a"), range_end: btoa("b") };
const grpcRange = envelope(encoded(encodeRangeRequest, range));
const watchOf = (keys) => ({ create_request: { ...keys, start_revision: 1 } });

const FINITE = [
  ["grpc", "/etcdserverpb.KV/Range", grpcRange],
  ["grpc", "/etcdserverpb.KV/RangeStream", grpcRange],
  ["grpc", "/etcdserverpb.Maintenance/Snapshot", envelope(new Uint8Array())],
  ["http1", "/v3/kv/range", JSON.stringify(jsonRange)],
  ["http2", "/v3/maintenance/snapshot", "{}"],
];
const HEALTH_WATCH = ["grpc", "/grpc.health.v1.Health/Watch", envelope(new Uint8Array())];
const ENDLESS = [
  HEALTH_WATCH,
  ["grpc", "/etcdserverpb.Watch/Watch", envelope(encoded(encodeWatchRequest, watchOf(range)))],
  ...["http1", "http2"].flatMap((protocol) => [
    [protocol, "/v3/watch", JSON.stringify(watchOf(jsonRange))],
    [protocol, "/watch/a?prefix&revision=1"],
  ]),
];

/** Starts a member with keys. Each of its extra URLs has a listener of its own, which stops independently. */
async function start(stack, urlCount, gracePeriod = "1h") {
  const cluster = stack.use(
    new ClusterProcesses({ command: cairnCommand("server"), size: 1, electionMs: ELECTION_MS }),
  );
  const member = await cluster.make();
  const urls = [`http://${member.endpoint}`];
  while (urls.length < urlCount) urls.push(`http://127.0.0.1:${await freePort()}`);
  const flags = [`--listen-client-urls=${urls}`, `--shutdown-grace-period=${gracePeriod}`];
  member.spawn([...cluster.flagsOf("new"), ...flags]);
  await cluster.waitHealthy();
  for (let at = 0; at < KEY_COUNT; at++)
    await cluster.ask(method("KV", "Put"), { key: `a${at}`, value: "v".repeat(VALUE_BYTES) });
  return { member, urls };
}

/** Returns the unread body of a response. */
async function open(stack, url, [protocol, path, body]) {
  const method = body === undefined ? "GET" : "POST";
  const ignore = () => {};
  if (protocol === "http1") {
    const request = requestHttp1(url + path, { method, agent: false }).on("error", ignore);
    stack.defer(() => void request.destroy());
    const [response] = await once(request.end(body), "response");
    expect(response.statusCode).toBe(200);
    return response.on("error", ignore);
  }
  const session = connect(url).on("error", ignore);
  stack.defer(() => session.destroy());
  const type = protocol === "grpc" ? "application/grpc" : "application/json";
  const stream = session.request({ ":method": method, ":path": path, "content-type": type });
  stream.on("error", ignore).end(body);
  const [headers] = await once(stream, "response");
  expect([headers[":status"], headers["grpc-status"]]).toEqual([200, undefined]);
  return stream;
}

function countBytes(body) {
  let bytes = 0;
  body.on("data", (chunk) => (bytes += chunk.length));
  return new Promise((resolve) => body.on("close", () => resolve(bytes)));
}

long.test.concurrent("calls that end by themselves outlast the time that watches get", async () => {
  await using stack = new AsyncDisposableStack();
  const { member, urls } = await start(stack, FINITE.length + 1);
  const bodies = await Promise.all(FINITE.map((call, at) => open(stack, urls[at], call)));
  const watch = await open(stack, urls.at(-1), HEALTH_WATCH);
  const stopped = member.terminate();
  await countBytes(watch);
  for (const [at, bytes] of (await Promise.all(bodies.map(countBytes))).entries())
    expect(bytes, FINITE[at][1]).toBeGreaterThan(KEY_COUNT * VALUE_BYTES);
  expect(await stopped).toBe(true);
});

long.test.concurrent("watches do not delay a stop, even if their events are not read", async () => {
  await using stack = new AsyncDisposableStack();
  const { member, urls } = await start(stack, 1);
  for (const call of ENDLESS) await open(stack, urls[0], call);
  expect(await member.terminate(PROMPT_STOP_MS)).toBe(true);
});

long.test.concurrent("a list that is never read does not outlast the grace period", async () => {
  await using stack = new AsyncDisposableStack();
  const { member, urls } = await start(stack, 1, "5s");
  await open(stack, urls[0], FINITE[1]);
  expect(await member.terminate(PROMPT_STOP_MS)).toBe(true);
});
