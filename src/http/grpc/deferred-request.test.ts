import { expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { envelope } from "../../../test/support/grpc-fixture.ts";
import { frame, TestPeer } from "../../../test/support/http2-peer.ts";
import {
  encoded,
  encodeTxnRequest,
  encodeWatchRequest,
  OPEN_POLICY,
  type TxnRequest,
  type UnaryCall,
} from "../../api/index.ts";
import { budget, runSteps } from "../../base/budget.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { ByteBudget } from "../http2/index.ts";
import { bindMethods, GrpcServer, inflateGzip } from "../index.ts";
import { someServices } from "../testing/services.ts";
import { DeferredRequest, fieldCountOf } from "./deferred-request.ts";

const FRAME_BYTES = 16_384;

function setup() {
  const clock = new SimClock(0);
  const txns: TxnRequest[] = [];
  const watchIds: (number | "end")[] = [];
  const services = someServices({
    kv: {
      txn: (request: TxnRequest, call: UnaryCall<object>) => {
        txns.push(request);
        call.succeed({});
      },
    },
    watch: {
      watch: (requests) => {
        requests.onMessage(({ cancel_request }) => watchIds.push(cancel_request!.watch_id));
        requests.onEnd(() => watchIds.push("end"));
      },
    },
  });
  const policy = { ...OPEN_POLICY, txnOperationsMax: () => 128 };
  const methods = bindMethods(services);
  const grpc = new GrpcServer({ clock, inflate: inflateGzip, methods, policy });
  const peer = new TestPeer();
  const requests = peer.connection.pool.requests.open();
  const grpcPeer = grpc.peer("", "test", requests);
  peer.onNewRequest = ({ stream, head }) => grpc.serve(stream, head, grpcPeer);
  const call = (id: number, method: string, body: Uint8Array): void => {
    peer.open(id, [
      ...[":method", "POST", ":scheme", "http", ":path", `/etcdserverpb.${method}`],
      ...["content-type", "application/grpc", "grpc-encoding", "gzip"],
    ]);
    for (let at = 0; at < body.length; at += FRAME_BYTES) {
      const isLast = at + FRAME_BYTES >= body.length;
      peer.send(frame(0, isLast ? 1 : 0, id, body.subarray(at, at + FRAME_BYTES)));
    }
  };
  /** Runs the remaining turns, and returns the units of the longest. */
  const finish = (): number => {
    let longest = 0;
    for (let before = budget.total; clock.runNext(0); before = budget.total) {
      longest = Math.max(longest, budget.total - before);
    }
    return longest;
  };
  return { grpc, peer, requests, txns, watchIds, call, finish };
}

const operations = (count: number, operation: object) => ({
  success: Array(count).fill(operation),
});
const NESTED = encoded(
  encodeTxnRequest,
  operations(30, { request_txn: operations(30, { request_txn: operations(30, {}) }) }),
);

test("a transaction with too many operations is rejected before they are decoded", () => {
  const { peer, requests, txns, call, finish } = setup();
  const before = budget.total;
  call(1, "KV/Txn", envelope(Buffer.alloc(400_000, Uint8Array.of(0x12, 0))));
  finish();
  expect(budget.total - before).toBeLessThan(2000);
  expect([txns.length, requests.bytes, peer.connection.activeStreams]).toEqual([0, 0, 0]);
});

test("a large nested transaction is decoded over many turns, and its memory is counted", () => {
  const { requests, txns, call, finish } = setup();
  call(1, "KV/Txn", envelope(NESTED));
  expect(txns).toEqual([]);
  expect(requests.bytes).toBeGreaterThanOrEqual(NESTED.length);
  expect(finish()).toBeLessThan(5000);
  expect(encoded(encodeTxnRequest, txns[0]!)).toEqual(NESTED);
  expect(requests.bytes).toBe(0);
});

test.each([
  ["is too large for an idle member", 1 << 20, 0, "request is too large"],
  ["only finds the memory taken", 1 << 30, 1 << 30, "too many requests"],
])("a transaction that %s says so", (_, shareBytes, othersBytes, text) => {
  const requests = new ByteBudget(shareBytes);
  requests.open().add(othersBytes);
  const { grpc } = setup();
  const memory = grpc.peer("", "test", requests.open());
  const method = bindMethods(someServices({})).find(({ path }) => path.endsWith("/Txn"));
  const options = { policy: OPEN_POLICY, background: { mayStart: () => false } };
  expect(() => [
    ...new DeferredRequest(NESTED, Infinity, NESTED.length).decode(method, {}, options, memory),
  ]).toThrow(text);
});

test("decoding stops when the client resets its stream", () => {
  const { peer, requests, txns, call, finish } = setup();
  call(1, "KV/Txn", envelope(NESTED));
  peer.send(frame(3, 0, 1, Uint8Array.of(0, 0, 0, 8)));
  expect(finish()).toBeLessThan(100);
  expect([txns.length, requests.bytes]).toEqual([0, 0]);
});

test("compressed requests are inflated a few in each turn, and keep their order", () => {
  const { requests, watchIds, call, finish } = setup();
  // This is an unknown field with 2^19 bytes.
  const padding = Buffer.concat([Buffer.from("7a808020", "hex"), Buffer.alloc(1 << 19)]);
  const ids = Array.from({ length: 24 }, (_, i) => i + 1);
  const messages = ids.map((watch_id) => {
    const message = encoded(encodeWatchRequest, { cancel_request: { watch_id } });
    if (watch_id % 2 === 0) return envelope(message);
    return envelope(gzipSync(Buffer.concat([message, padding])), 1);
  });
  call(1, "Watch/Watch", Buffer.concat(messages));
  expect(watchIds.length).toBeLessThan(4);
  expect(finish()).toBeLessThan(6000);
  expect([watchIds, requests.bytes]).toEqual([[...ids, "end"], 0]);
});

test("a flood of tiny requests on one stream is delivered over many turns", () => {
  const { watchIds, call, finish } = setup();
  const message = envelope(encoded(encodeWatchRequest, { cancel_request: {} }));
  call(1, "Watch/Watch", Buffer.alloc(20_000 * message.length, message));
  expect(watchIds.length).toBeLessThan(5000);
  expect(finish()).toBeLessThan(5000);
  expect(watchIds.length).toBe(20_001);
});

test("the requests of a stream count as complete until they are delivered", () => {
  const { requests, call, finish } = setup();
  const message = envelope(encoded(encodeWatchRequest, { cancel_request: {} }));
  call(1, "Watch/Watch", Buffer.alloc(20_000 * message.length, message));
  expect(requests.completeCount).toBe(1);
  finish();
  expect(requests.completeCount).toBe(0);
});

test("a watch may have as many filters as fit into 2,048 fields, even in a busy turn", () => {
  const method = bindMethods(someServices({})).find(({ path }) => path.endsWith("/Watch"));
  const options = { policy: OPEN_POLICY, background: { mayStart: () => false } };
  const decode = (count) => {
    const create_request = { key: Uint8Array.of(1), filters: Array(count).fill(1) };
    const bytes = encoded(encodeWatchRequest, { create_request });
    const request = new DeferredRequest(bytes, fieldCountOf(method, bytes, 0, bytes.length), 0);
    return runSteps(request.decode(method, {}, options, {})).create_request.filters.length;
  };
  expect(decode(2040)).toBe(2040);
  expect(() => decode(2048)).toThrow("request is too large");
});
