import { describe, expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { envelope } from "../../test/support/grpc-fixture.ts";
import { frame, TestPeer } from "../../test/support/http2-peer.ts";
import { until } from "../../test/support/until.ts";
import {
  countFields,
  encoded,
  encodeTxnRequest,
  errNoLeader,
  errUnfinishedRequests,
  OPEN_POLICY,
} from "../api/index.ts";
import { utf8 } from "../base/bytes.ts";
import { Background, silentLogger } from "../io/index.ts";
import { SimClock } from "../io/testing/sim-clock.ts";
import { estimateOperations as estimateEncodedOperations } from "./grpc/deferred-request.ts";
import { ByteBudget } from "./http2/index.ts";
import { bindMethods, GrpcServer, inflateGzip } from "./index.ts";
import { estimateOperations, gatewayPart } from "./json/index.ts";
import { LargeTransactions } from "./large-transactions.ts";
import { createApplication } from "./pages/application.ts";
import { restPart } from "./rest/index.ts";
import { FakeServices, someServices } from "./testing/services.ts";

const KIB = 1024;
const TIMEOUT_MS = 7000;

/** Returns a queue that by default admits two transactions of 100 operations. */
function queueSetup(backlogBytes = 1024 * KIB, capacityBytes = 64 * KIB) {
  const clock = new SimClock(0);
  const soon = (fire) => void setImmediate(fire);
  const background = new Background({ monotonicMs: () => clock.monotonicMs(), soon });
  const backlog = new ByteBudget(backlogBytes);
  const member = { hasLeader: true };
  const queue = new LargeTransactions({
    clock,
    background,
    backlog,
    capacityBytes: () => capacityBytes,
    hasLeader: () => member.hasLeader,
    requestTimeoutMs: TIMEOUT_MS,
  });
  const turns = [];
  const enter = (name, connection = {}, operationCount = 100) => {
    const ticket = queue.enter(connection, operationCount, KIB);
    if (ticket?.isWaiting) ticket.onTurn = (error) => turns.push(error ?? name);
    return ticket;
  };
  return { clock, background, backlog, member, queue, turns, enter };
}

test("connections take turns, and each keeps its order", async () => {
  const { enter, turns, backlog } = queueSetup();
  const [loader, other] = [{}, {}];
  const tickets = ["a", "b", "c", "d"].map((name) => enter(name, loader));
  tickets.push(enter("other", other));
  expect(tickets.map(({ isWaiting }) => isWaiting)).toEqual([false, false, true, true, true]);
  expect(enter("small", loader, 64)).toBeNull();
  tickets[0].release();
  tickets[0].release();
  expect([turns, enter("late").isWaiting]).toEqual([[], true]);
  await until(() => turns.length > 0);
  expect(turns).toEqual(["c"]);
  for (const at of [1, 2]) tickets[at].release();
  await until(() => turns.length === 3);
  tickets[4].release();
  await until(() => turns.length === 4);
  expect([turns, backlog.bytes]).toEqual([["c", "other", "late", "d"], 0]);
});

test("a transaction that exceeds the capacity is admitted, and leaves room for another", () => {
  const { enter } = queueSetup();
  expect([enter("huge", {}, 1e6).isWaiting, enter("next").isWaiting]).toEqual([false, false]);
});

test("JSON counts for more memory than protobuf", () => {
  const admittedCount = (encoding) => {
    const { queue } = queueSetup(1024 * KIB, 1024 * KIB);
    const tickets = Array.from({ length: 30 }, () => queue.enter({}, 100, KIB, encoding));
    return tickets.filter(({ isWaiting }) => !isWaiting).length;
  };
  expect([admittedCount("protobuf"), admittedCount("json")]).toEqual([20, 6]);
});

test("a connection that fills its part of the queue is rejected before others, until it leaves", () => {
  const { enter } = queueSetup(256 * KIB);
  const loader = {};
  const tickets = Array.from({ length: 100 }, () => enter("loader", loader));
  expect(tickets.at(-1)).toBe(errUnfinishedRequests);
  expect(enter("other").isWaiting).toBe(true);
  for (const ticket of tickets.slice(2, 10)) ticket.release();
  expect(enter("loader", loader).isWaiting).toBe(true);
});

test.each([
  [true, ["old", "new"]],
  [false, [errNoLeader, "new"]],
])("a long wait fails only without a leader (has one: %p)", async (hasLeader, expected) => {
  const { enter, turns, clock, member } = queueSetup();
  const admitted = [enter("a"), enter("b")];
  enter("old");
  clock.advance(TIMEOUT_MS);
  enter("new");
  member.hasLeader = hasLeader;
  for (const ticket of admitted) ticket.release();
  await until(() => turns.length === 2);
  expect(turns).toEqual(expected);
});

test("the braces of JSON values do not count as operations", () => {
  const value = JSON.stringify(Array(500).fill({ a: 1 }));
  expect(estimateOperations(utf8(JSON.stringify({ else: [{ put: "a", value }] })), 1)).toBe(1);
});

test("the operations of a nested transaction count over gRPC", () => {
  const success = Array(300).fill({ request_range: { key: utf8("a") } });
  const bytes = encoded(encodeTxnRequest, { success: [{ request_txn: { success } }] });
  const fieldCount = countFields("TxnRequest", bytes, 0, bytes.length, 2048);
  expect(estimateEncodedOperations(bytes, 0, bytes.length, fieldCount)).toBeGreaterThan(64);
});

/** Serves all interfaces with a service that responds when the test says so. */
function edgeSetup(backlogBytes) {
  const setup = queueSetup(backlogBytes);
  const { clock, background, queue: largeTransactions } = setup;
  const calls = [];
  const txn = ({ success, failure }, call) =>
    calls.push({ count: success.length + failure.length, call });
  const services = { ...someServices({ kv: { txn } }), health: new FakeServices().services.health };
  const policy = { ...OPEN_POLICY, idempotencyStamp: () => Uint8Array.of(calls.length) };
  const parts = { clock, background, policy, largeTransactions };
  const requests = new ByteBudget().open();
  const grpc = new GrpcServer({ ...parts, inflate: inflateGzip, methods: bindMethods(services) });
  const peer = new TestPeer();
  const grpcPeer = grpc.peer("", "test", requests);
  const streams = new Map();
  peer.onNewRequest = ({ stream, head }) => {
    streams.set(stream.id, stream);
    grpc.serve(stream, head, grpcPeer);
  };
  const pageParts = { ...parts, services, messageBytesMax: () => 1 << 20 };
  const handler = createApplication(
    [
      restPart({ ...pageParts, ownNames: ["*"], member: {}, isConsoleReadOnly: false }),
      gatewayPart({ ...pageParts, counters: null, tracer: null, slowCalls: null }),
    ],
    silentLogger,
  );
  const overGrpc = (count, headers, isCompressed) => {
    const id = 2 * streams.size + 1;
    const success = Array(count).fill({ request_range: { key: utf8("some/long/key") } });
    const message = encoded(encodeTxnRequest, { success });
    peer.open(id, [
      ...[":method", "POST", ":scheme", "http", ":path", "/etcdserverpb.KV/Txn"],
      ...["content-type", "application/grpc", "grpc-encoding", "gzip"],
      ...Object.entries(headers).flat(),
    ]);
    peer.send(frame(0, 1, id, isCompressed ? envelope(gzipSync(message), 1) : envelope(message)));
    return {
      leave: () => peer.send(frame(3, 0, id, Uint8Array.of(0, 0, 0, 8))),
      hasEnded: () => streams.get(id).dead,
    };
  };
  const overHttp = (target, json, headers) => {
    const abort = new AbortController();
    const request = new Request(`http://localhost${target}`, {
      method: "POST",
      headers: { host: "localhost", ...headers },
      body: JSON.stringify(json),
      signal: abort.signal,
    });
    const answers = new ByteBudget().open();
    let hasEnded = false;
    const info = { peerName: "", peerAddress: "127.0.0.1:1", target, requests, answers };
    Promise.resolve(handler(request, info)).then(() => (hasEnded = true));
    return { leave: () => abort.abort(), hasEnded: () => hasEnded };
  };
  const senders = {
    gRPC: (count, headers = {}) => overGrpc(count, headers, false),
    "compressed gRPC": (count, headers = {}) => overGrpc(count, headers, true),
    gateway: (count, headers) =>
      overHttp(
        "/v3/kv/txn",
        { success: Array(count).fill({ request_range: { key: "YQ==" } }) },
        headers,
      ),
    "HTTP API": (count, headers) =>
      overHttp("/txn", { else: Array(count).fill({ get: "some/key" }) }, headers),
  };
  return { ...setup, calls, requests, senders };
}

describe.each(["gRPC", "compressed gRPC", "gateway", "HTTP API"])("%s", (name) => {
  /** Sends two transactions that are admitted. */
  async function busySetup(backlogBytes) {
    const setup = edgeSetup(backlogBytes);
    const send = setup.senders[name];
    const admitted = [send(100), send(100)];
    await until(() => setup.calls.length === 2);
    const sendWaiting = async (...request) => {
      const { bytes } = setup.backlog;
      const sent = send(...request);
      await until(() => setup.backlog.bytes > bytes);
      return sent;
    };
    return { ...setup, send, sendWaiting, admitted };
  }

  test("a large transaction waits for an earlier one, and a small one passes it", async () => {
    const { send, sendWaiting, calls, requests, backlog, clock } = await busySetup();
    await sendWaiting(700, { "idempotency-key": "0123456789abcdef" });
    expect(requests.bytes).toBe(0);
    send(64);
    await until(() => calls.length === 3);
    clock.advance(TIMEOUT_MS);
    calls[0].call.succeed({});
    await until(() => calls.length === 4);
    // The request timeout begins after the wait.
    expect(calls[3].call.arrivedMs ?? clock.monotonicMs()).toBe(clock.monotonicMs());
    expect(calls.map(({ count }) => count)).toEqual([100, 100, 64, 700]);
    // The stamp is from before the wait.
    expect(calls[3].call.context.stamp).toEqual(Uint8Array.of(2));
    for (const { call } of calls.slice(1)) call.fail(errNoLeader);
    await until(() => requests.completeCount === 0);
    expect([requests.bytes, backlog.bytes]).toEqual([0, 0]);
  });

  test("a caller that leaves frees its place, whether it waits or is being served", async () => {
    const { sendWaiting, admitted, calls, backlog } = await busySetup();
    (await sendWaiting(101)).leave();
    await until(() => backlog.bytes === 0);
    await sendWaiting(102);
    admitted[0].leave();
    await until(() => calls.length === 3);
    expect(calls[2].count).toBe(102);
  });

  test("the wait ends at the deadline, or after five minutes", async () => {
    const { sendWaiting, calls, backlog, clock } = await busySetup();
    const hurried = await sendWaiting(101, { "grpc-timeout": "1S" });
    const patient = await sendWaiting(102);
    clock.advance(2000);
    if (name !== "HTTP API") await until(hurried.hasEnded);
    expect(patient.hasEnded()).toBe(false);
    for (let second = 0; second < 310; second++) clock.advance(1000);
    await until(patient.hasEnded);
    expect([backlog.bytes, calls.length]).toEqual([0, 2]);
  });

  test("a waiting transaction gets the error that ends its wait", async () => {
    const { sendWaiting, calls, clock, member } = await busySetup();
    const waiting = await sendWaiting(100);
    member.hasLeader = false;
    clock.advance(TIMEOUT_MS);
    calls[0].call.fail(errNoLeader);
    await until(waiting.hasEnded);
    expect(calls.length).toBe(2);
  });

  test("a transaction is rejected if the queue is full", async () => {
    const { send, calls, backlog } = await busySetup(KIB);
    backlog.open().add(KIB);
    const sent = Array.from({ length: 30 }, () => send(100));
    await until(() => sent.some(({ hasEnded }) => hasEnded()));
    expect([calls.length, backlog.bytes < 70 * KIB]).toEqual([2, true]);
  });

  test("a request that waits for the member protects its connection from being closed", async () => {
    const { senders, calls, requests } = edgeSetup();
    senders[name](700);
    await until(() => calls.length === 1);
    expect(requests.completeCount).toBe(1);
    calls[0].call.succeed({});
    await until(() => requests.completeCount === 0);
  });
});
