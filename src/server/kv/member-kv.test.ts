// Tests that a read which waits for its read index keeps its request after the socket's buffer is
// reused.
import { expect, test } from "bun:test";
import {
  decodeKeyValue,
  decodeRangeRequest,
  decodeRangeResponse,
  decodeTxnRequest,
  EncodedMessage,
  type EtcdError,
  encodeRangeRequest,
  encodeTxnRequest,
  errContextCanceled,
  errTimeout,
  ProtoWriter,
  type RangeResponseInit,
  type RangeStreamResponseInit,
  type TxnResponseInit,
} from "../../api/index.ts";
import { budget } from "../../base/budget.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { Background } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { openReplicatedState } from "../../state/machine/index.ts";
import { openMemoryGuard, putKey } from "../testing/stand-ins.ts";
import { newTestCall, TestStream } from "../testing/test-call.ts";
import { type KvServiceParts, MemberKv } from "./member-kv.ts";
import { ResponseReader } from "./response-reader.ts";

function open() {
  const database = openTestDatabase();
  const { store, stateMachine } = openReplicatedState(database, { leases: { ttlSecondsMin: 2 } });
  for (const key of ["a", "b", "c"]) putKey(store, key, `value of ${key}`);
  const waiting: ((problem: EtcdError | null) => void)[] = [];
  const headers = { header: (revision: number) => ({ revision }) };
  const clock = new SimClock();
  const background = new Background(clock);
  const memory = openMemoryGuard();
  const reader = new ResponseReader({
    store,
    database,
    background,
    headers,
    memory,
    responseBytesMax: 1 << 20,
  });
  const server = new MemberKv({
    store,
    background,
    reader,
    counters: stateMachine.counters,
    reads: { isReady: () => false, wait: (done: (typeof waiting)[number]) => waiting.push(done) },
    headers,
    memory: { refuse: () => null },
    access: { isOn: () => false, standing: () => () => null },
    txnOperationsMax: 128,
    requestBytesMax: 1 << 20,
  } as unknown as KvServiceParts);
  const finish = (problem: EtcdError | null) => {
    for (const done of waiting.splice(0)) done(problem);
  };
  return { server, finish, store, clock };
}

/**
 * Decodes a request from a buffer, and returns a function that overwrites the buffer, as a socket
 * does.
 */
function received<Request>(
  writer: ProtoWriter,
  decode: (bytes: Uint8Array) => Request,
): { request: Request; overwrite: () => void } {
  const bytes = writer.finish();
  return { request: decode(bytes), overwrite: () => bytes.fill(0x7a) };
}

function keysOf(kvs: readonly Uint8Array[] | undefined): string[] {
  return (kvs ?? []).map((kv) => utf8Text(decodeKeyValue(kv).key));
}

test("a get of a large value sends the stored record, which a later write does not change", () => {
  const { server, store } = open();
  putKey(store, "a", "1".repeat(100_000));
  const writer = new ProtoWriter();
  encodeRangeRequest(writer, { key: utf8("a"), serializable: true });
  let answer;
  const succeed = (response) => (answer = response);
  server.range(decodeRangeRequest(writer.finish()), { ...newTestCall(), succeed });
  expect(answer).toBeInstanceOf(EncodedMessage);
  expect(answer.pieces.some(({ buffer }) => buffer === store.getRecord(utf8("a")).buffer)).toBe(
    true,
  );
  putKey(store, "a", "2".repeat(100_000));
  const { header, kvs, count, more } = decodeRangeResponse(Buffer.concat(answer.pieces));
  expect(header.revision).toBe(store.revision() - 1);
  expect([utf8Text(kvs[0].value), count, more]).toEqual(["1".repeat(100_000), 1, false]);
  expect(decodeKeyValue(answer.plain().kvs[0]).value).toHaveLength(100_000);
});

test("a waiting range reads what it was asked, whatever becomes of the buffer it came in", () => {
  const { server, finish } = open();
  const writer = new ProtoWriter();
  encodeRangeRequest(writer, { key: utf8("a"), range_end: utf8("c") });
  const { request, overwrite } = received(writer, decodeRangeRequest);
  const call = newTestCall<RangeResponseInit>();
  server.range(request, call);
  overwrite();
  expect(call.answered).toBe(false);
  finish(null);
  expect(keysOf(call.response?.kvs as Uint8Array[])).toEqual(["a", "b"]);
});

test("a waiting range stream does so, too", () => {
  const { server, finish } = open();
  const writer = new ProtoWriter();
  encodeRangeRequest(writer, { key: utf8("b"), range_end: utf8("z") });
  const { request, overwrite } = received(writer, decodeRangeRequest);
  const stream = new TestStream<RangeStreamResponseInit>(10);
  server.rangeStream(request, stream);
  overwrite();
  finish(null);
  const kvs = stream.messages.flatMap(({ range_response }) => range_response?.kvs as Uint8Array[]);
  expect(keysOf(kvs)).toEqual(["b", "c"]);
});

test("a waiting transaction does so, too", () => {
  const { server, finish } = open();
  const writer = new ProtoWriter();
  encodeTxnRequest(writer, { success: [{ request_range: { key: utf8("b") } }] });
  const { request, overwrite } = received(writer, decodeTxnRequest);
  const call = newTestCall<TxnResponseInit>();
  server.txn(request, call);
  overwrite();
  finish(null);
  const range = call.response?.responses?.[0]?.response_range;
  expect(keysOf(range?.kvs as Uint8Array[])).toEqual(["b"]);
});

test("reads that found no read index fail with its error", () => {
  const { server, finish } = open();
  const writer = new ProtoWriter();
  encodeRangeRequest(writer, { key: utf8("a") });
  const call = newTestCall<RangeResponseInit>();
  server.range(decodeRangeRequest(writer.finish()), call);
  finish(errTimeout);
  expect(call.error).toBe(errTimeout);
});

test("gets on a slow disk are spread over turns, and keep their requests", () => {
  const { server, store, clock } = open();
  const getRecord = store.getRecord.bind(store);
  store.getRecord = (key) => {
    budget.spend(3000);
    return getRecord(key);
  };
  const calls = Array.from({ length: 50 }, () => {
    const writer = new ProtoWriter();
    encodeRangeRequest(writer, { key: utf8("b"), serializable: true });
    const { request, overwrite } = received(writer, decodeRangeRequest);
    const call = newTestCall<RangeResponseInit>();
    server.range(request, call);
    overwrite();
    return call;
  });
  const servedCount = () => calls.filter(({ answered }) => answered).length;
  for (let before = 0; before < calls.length; clock.runNext(clock.monotonicMs())) {
    expect(servedCount() - before).toBe(2);
    before = servedCount();
  }
  for (const { response } of calls) expect(keysOf(response.kvs)).toEqual(["b"]);
});

test.each([
  ["the disk", true],
  ["a read index", false],
])("a get whose caller leaves while it waits for %s reads nothing", (_, serializable) => {
  const { server, finish, store, clock } = open();
  const writer = new ProtoWriter();
  encodeRangeRequest(writer, { key: utf8("a"), serializable });
  const bytes = writer.finish();
  let reads = 0;
  store.getRecord = () => {
    reads++;
    budget.spend(5000);
  };
  const calls = Array.from({ length: 100 }, () => newTestCall());
  for (const call of calls) server.range(decodeRangeRequest(bytes), call);
  const abandoned = calls.slice(0, -1).filter((call) => !call.answered);
  for (const call of abandoned) call.aborted = true;
  reads = 0;
  finish(null);
  clock.advance(100);
  expect([reads, calls.at(-1).response.count]).toEqual([1, 0]);
  expect(new Set(abandoned.map(({ error }) => error))).toEqual(new Set([errContextCanceled]));
});
