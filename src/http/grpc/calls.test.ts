import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import * as http2 from "node:http2";
import {
  envelope,
  type Fixture,
  rangeMessage,
  rawCall,
  startFixture,
} from "../../../test/support/grpc-fixture.ts";
import { until } from "../../../test/support/until.ts";
import {
  type AnswerObserver,
  type CallContext,
  encodeWatchRequest,
  errTimeout,
  ProtoWriter,
  type RangeResponseInit,
  type UnaryCall,
} from "../../api/index.ts";
import { SteppedClock } from "../../io/testing/stepped-clock.ts";
import { CODE_COUNT } from "./counters.ts";

const RANGE = "/etcdserverpb.KV/Range";

describe("calls under control", () => {
  let session: http2.ClientHttp2Session;
  let fixture: Fixture;
  const unary: UnaryCall<RangeResponseInit>[] = [];
  const contexts: CallContext[] = [];
  const aborts: string[] = [];
  const clock = new SteppedClock();
  beforeAll(async () => {
    fixture = await startFixture(
      {
        range: (request, call) => {
          unary.push(call);
          contexts.push(call.context);
          call.onAbort(() => aborts.push(Buffer.from(request.key).toString()));
        },
      },
      { clock },
    );
    session = http2.connect(`http://127.0.0.1:${fixture.port}`);
  });
  afterAll(async () => {
    session.destroy();
    await clock.advanceDuring(fixture.listener.stop(0));
  });

  test("the deadline answers 4, aborts the call, and a late answer does nothing", async () => {
    const replying = rawCall(session, RANGE, [envelope(rangeMessage("late"))], {
      "grpc-timeout": "30m",
    });
    await until(() => unary.length > 0);
    clock.advance(30);
    const reply = await replying;
    expect([reply.code, reply.message]).toEqual(["4", "context deadline exceeded"]);
    expect(aborts).toContain("late");
    const call = unary.at(-1)!;
    expect(call.aborted).toBe(true);
    expect(call.context.deadlineMs).toBe(clock.monotonicMs());
    call.succeed({});
  });

  test("a client version that is no UTF-8 is refused, as etcd does", async () => {
    const ask = (version: string) =>
      rawCall(session, RANGE, [envelope(rangeMessage("k"))], {
        "client-api-version": version,
        "grpc-timeout": "1m",
      });
    expect((await ask("3.\xff")).message).toBe("etcdserver: invalid client api version");
    const accepted = await clock.advanceDuring(ask("3.\xc3\xa9"));
    expect(accepted.message).toBe("context deadline exceeded");
  });

  test("the client's cancel aborts the call", async () => {
    const stream = session.request({
      ":method": "POST",
      ":path": RANGE,
      "content-type": "application/grpc",
    });
    const before = unary.length;
    stream.end(envelope(rangeMessage("cancelled")));
    await until(() => unary.length > before);
    stream.close(http2.constants.NGHTTP2_CANCEL);
    await until(() => aborts.includes("cancelled"));
    expect(unary.at(-1)!.aborted).toBe(true);
  });

  test("metadata: token before authorization, leader, version, gateway", async () => {
    const ask = async (headers: http2.OutgoingHttpHeaders): Promise<CallContext> => {
      const before = unary.length;
      const reply = rawCall(session, RANGE, [envelope(rangeMessage("k"))], headers);
      await until(() => unary.length > before);
      unary.at(-1)!.succeed({});
      await reply;
      return contexts.at(-1)!;
    };
    const plain = await ask({});
    expect(plain).toMatchObject({
      token: null,
      requireLeader: false,
      clientApiVersion: "unknown",
      peerName: "",
      viaGateway: false,
      deadlineMs: Number.POSITIVE_INFINITY,
    });
    expect(plain.peerAddress).toMatch(/^127\.0\.0\.1:\d+$/);
    expect(await ask({ authorization: "b" })).toMatchObject({ token: "b" });
    const [agent, version] = [
      { "user-agent": "app grpc-go/1.81.0" },
      { "client-api-version": "3.5" },
    ];
    expect((await ask({ ...agent, ...version })).isGoClient).toBe(true);
    for (const other of [agent, version, { ...agent, ...version, "grpcgateway-accept": "x" }])
      expect((await ask(other)).isGoClient).toBe(false);
    const full = {
      authorization: "b",
      token: "a",
      hasleader: "true",
      "client-api-version": "3.5.0",
      "grpcgateway-accept": "x",
      "grpc-timeout": "10S",
    };
    const context = await ask(full);
    expect(context).toMatchObject({
      token: "a",
      requireLeader: true,
      clientApiVersion: "3.5.0",
      viaGateway: true,
    });
    expect(context.deadlineMs).toBe(clock.monotonicMs() + 10_000);
    const keyed = { "idempotency-key": "0123456789abcdef" };
    expect(await ask({ ...keyed, "cairn-wait-ms": "9000" })).toMatchObject({
      waitMs: 9000,
      deadlineMs: Number.POSITIVE_INFINITY,
    });
    expect((await ask({ ...keyed, "cairn-wait-ms": "soon" })).waitMs).toBeUndefined();
  });

  test("an observer learns of the answer once, whatever it is", async () => {
    const answers: unknown[] = [{ count: 3 }, errTimeout];
    const seen: unknown[] = [];
    const first = unary.length;
    for (const answer of answers) {
      const count = unary.length;
      const reply = rawCall(session, RANGE, [envelope(rangeMessage("k"))]);
      await until(() => unary.length > count);
      const call = unary.at(-1)!;
      const ended: AnswerObserver["failed"] = ({ keptRequest }, note, what) =>
        void seen.push([keptRequest, note, what]);
      call.keepRequest!(answers);
      call.observe!({ succeeded: ended as AnswerObserver["succeeded"], failed: ended }, count);
      if (answer === errTimeout) call.fail(errTimeout);
      else call.succeed(answer as never);
      await reply;
      expect(() => call.fail(errTimeout)).toThrow("answered twice");
    }
    expect(seen).toEqual(answers.map((answer, i) => [answers, first + i, answer]));
  });

  test("counters", async () => {
    const { counters } = fixture.grpc;
    const index = counters.methods.findIndex((method) => method.path === RANGE);
    const before = [
      counters.started[index]!,
      counters.handled[index * CODE_COUNT]!,
      counters.messagesSent[index]!,
      counters.sentBytes,
    ];
    const count = unary.length;
    const reply = rawCall(session, RANGE, [envelope(rangeMessage("k"))]);
    await until(() => unary.length > count);
    unary.at(-1)!.succeed({ count: 3 });
    await reply;
    const after = [
      counters.started[index]!,
      counters.handled[index * CODE_COUNT]!,
      counters.messagesSent[index]!,
      counters.sentBytes,
    ];
    expect(after.map((value, i) => value - before[i]!)).toEqual([1, 1, 1, 2]);
    expect(counters.handled[index * CODE_COUNT + 4]).toBeGreaterThanOrEqual(1);
  });

  test("answering twice is a bug that is not hidden", async () => {
    const before = unary.length;
    const reply = rawCall(session, RANGE, [envelope(rangeMessage("k"))]);
    await until(() => unary.length > before);
    const call = unary.at(-1)!;
    call.succeed({});
    expect(() => call.succeed({})).toThrow("answered twice");
    await reply;
  });
});

test("a paused request stream stops the client at one stream window", async () => {
  let requests: { pause(): void; resume(): void } | null = null;
  let received = 0;
  const fixture = await startFixture({
    watch: (incoming, call) => {
      requests = incoming;
      incoming.onMessage(() => {
        received++;
        if (received === 1) incoming.pause();
      });
      incoming.onEnd(() => call.end());
    },
  });
  const { counters } = fixture.grpc;
  const session = http2.connect(`http://127.0.0.1:${fixture.port}`);
  const writer = new ProtoWriter();
  encodeWatchRequest(writer, { create_request: { key: new Uint8Array(1000) } });
  const message = envelope(writer.finish());
  const total = 3000;
  const stream = session.request({
    ":method": "POST",
    ":path": "/etcdserverpb.Watch/Watch",
    "content-type": "application/grpc",
  });
  stream.on("data", () => {});
  stream.end(Buffer.concat(Array.from({ length: total }, () => message)));
  await until(() => counters.receivedBytes > 1_000_000);
  // Another call on the same connection is not held up.
  const reply = await rawCall(session, RANGE, [envelope(rangeMessage("k"))]);
  expect(reply.code).toBe("0");
  expect(received).toBe(1);
  const { requests: waiting } = fixture.listener.pool;
  expect(waiting.bytes).toBeGreaterThan(100_000);
  expect(counters.receivedBytes).toBeLessThan(1024 * 1024 + 1000);
  requests!.resume();
  await until(() => received === total);
  expect(waiting.bytes).toBe(0);
  session.destroy();
  await fixture.listener.stop(0);
});

test("a service that pauses after each request does not have the waiting ones copied each time", async () => {
  let received = 0;
  const fixture = await startFixture({
    watch: (incoming, call) => {
      incoming.onMessage(() => {
        received++;
        incoming.pause();
        setImmediate(() => incoming.resume());
      });
      incoming.onEnd(() => call.end());
    },
  });
  const session = http2.connect(`http://127.0.0.1:${fixture.port}`);
  const { slice } = Array.prototype;
  let copied = 0;
  const counted = function (this: unknown[], ...range: []): unknown[] {
    const result = slice.apply(this, range);
    copied += result.length;
    return result;
  };
  Array.prototype.slice = counted;
  try {
    const message = envelope(new Uint8Array(0));
    const requests = Buffer.concat(Array.from({ length: 2000 }, () => message));
    await rawCall(session, "/etcdserverpb.Watch/Watch", [requests]);
  } finally {
    Array.prototype.slice = slice;
  }
  expect(received).toBe(2000);
  expect(copied).toBeLessThan(20_000);
  session.destroy();
  await fixture.listener.stop(0);
});

test("a malformed message on an open stream tells the service, whose later sends are dropped", async () => {
  const calls: { aborted: boolean; send(response: object): boolean }[] = [];
  let aborts = 0;
  const fixture = await startFixture({
    watch: (incoming, call) => {
      calls.push(call);
      call.onAbort(() => aborts++);
      incoming.onMessage(() => call.send({ created: true }));
    },
  });
  const session = http2.connect(`http://127.0.0.1:${fixture.port}`);
  const writer = new ProtoWriter();
  encodeWatchRequest(writer, { create_request: { key: new Uint8Array(1) } });
  const good = envelope(writer.finish());
  for (const bad of [
    envelope(new Uint8Array([0x0a, 0xff, 0xff])),
    Buffer.from([0, 0, 0, 0, 9, 1]),
  ]) {
    const before = aborts;
    const reply = await rawCall(session, "/etcdserverpb.Watch/Watch", [good, bad]);
    expect(reply.code).toBe("13");
    await until(() => aborts > before);
    const call = calls.at(-1)!;
    expect(call.aborted).toBe(true);
    expect(call.send({})).toBe(false);
  }
  session.destroy();
  await fixture.listener.stop(0);
});
