import { expect, test } from "bun:test";
import { encoded, GrpcCode } from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { testSeed } from "../../io/testing/test-seed.ts";
import {
  decodeSpan,
  encodeSpan,
  type Span,
  type SpanInit,
  SpanKind,
  StatusCode,
} from "./generated/messages.ts";
import { Tracer } from "./tracer.ts";

const PUT = "/etcdserverpb.KV/Put";
const TRACE_ID = "0af7651916cd43dd8448eb211c80319c";
const PARENT_ID = "b7ad6b7169203331";
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
/** Nanoseconds in a millisecond. */
const NS = 1_000_000n;

function setup(samplesPerMillion: number, clock: Clock = new SimClock()) {
  const spans: Span[] = [];
  const random = new SeededRandom(testSeed);
  const onSpan = (span: SpanInit) => spans.push(decodeSpan(encoded(encodeSpan, span)));
  return { spans, tracer: new Tracer({ clock, random, samplesPerMillion, onSpan }) };
}

test("Tracer samples the share that was asked for, as Go's sampler decides by the same id", () => {
  const calls = 20_000;
  for (const [rate, least, most] of [
    [0, 0, 0],
    [100_000, 1700, 2300],
    [1_000_000, calls, calls],
  ] as const) {
    const { tracer, spans } = setup(rate);
    for (let i = 0; i < calls; i++) tracer.start(PUT, "", "")?.end(GrpcCode.OK, "");
    expect(spans.length).toBeGreaterThanOrEqual(least);
    expect(spans.length).toBeLessThanOrEqual(most);
    const bound = (BigInt(rate) << 63n) / 1_000_000n;
    for (const { traceId, parentId } of spans) {
      expect(parentId.length).toBe(0);
      const number = new DataView(traceId.buffer, traceId.byteOffset).getBigUint64(8);
      if (number >> 1n >= bound) throw new Error(`Go would not sample ${hex(traceId)}`);
    }
    expect(new Set(spans.map(({ traceId }) => hex(traceId))).size).toBe(spans.length);
  }
});

test("the client's decision counts, whatever the member's own share is", () => {
  for (const rate of [0, 1_000_000]) {
    const { tracer, spans } = setup(rate);
    expect(tracer.start(PUT, `00-${TRACE_ID}-${PARENT_ID}-00`, "")).toBeNull();
    tracer.start(PUT, `00-${TRACE_ID}-${PARENT_ID}-01`, "a=b")!.end(GrpcCode.OK, "");
    tracer.start(PUT, `cc-${TRACE_ID}-${PARENT_ID}-03-later`, "")!.end(GrpcCode.OK, "");
    expect(
      spans.map(({ traceId, parentId, tracestate }) => [hex(traceId), hex(parentId), tracestate]),
    ).toEqual([
      [TRACE_ID, PARENT_ID, "a=b"],
      [TRACE_ID, PARENT_ID, ""],
    ]);
  }
});

test("a header that names no parent begins a trace, which the member decides about", () => {
  const wrong = [
    "garbage",
    `00-${TRACE_ID}-${PARENT_ID}`,
    `00-${TRACE_ID}-${PARENT_ID}-01-more`,
    `ff-${TRACE_ID}-${PARENT_ID}-01`,
    `00-${TRACE_ID.toUpperCase()}-${PARENT_ID}-01`,
    `00-${"0".repeat(32)}-${PARENT_ID}-01`,
    `00-${TRACE_ID}-${"0".repeat(16)}-01`,
  ];
  for (const header of wrong) {
    expect(setup(0).tracer.start(PUT, header, "a=b")).toBeNull();
    const { tracer, spans } = setup(1_000_000);
    tracer.start(PUT, header, "a=b")!.end(GrpcCode.OK, "");
    expect([spans[0]!.parentId.length, spans[0]!.tracestate]).toEqual([0, ""]);
    expect(hex(spans[0]!.traceId)).not.toBe(TRACE_ID);
  }
});

test("parts lie within their call, and only failures of the server are failures", () => {
  const clock = new SimClock(5000);
  const { tracer, spans } = setup(1_000_000, clock);
  const call = tracer.start(PUT, "", "")!;
  clock.advance(3);
  call.addPart("commit", 5001, 5002);
  call.end(GrpcCode.Unavailable, "etcdserver: no leader");
  tracer.start(PUT, "", "")!.end(GrpcCode.NotFound, "etcdserver: requested lease not found");
  const [part, whole, refused] = spans as [Span, Span, Span];
  expect(part).toMatchObject({ name: "commit", kind: SpanKind.INTERNAL, status: undefined });
  expect([part.traceId, part.parentId]).toEqual([whole.traceId, whole.spanId]);
  expect(whole).toMatchObject({
    name: "etcdserverpb.KV/Put",
    kind: SpanKind.SERVER,
    status: { code: StatusCode.ERROR, message: "etcdserver: no leader" },
  });
  expect([part.startTime - whole.startTime, whole.endTime - part.endTime]).toEqual([NS, NS]);
  expect(whole.endTime).toBe(BigInt(clock.wallMs()) * NS);
  expect(refused.status).toBeUndefined();
});

test("times follow the wall clock when it jumps, and not its rounding", () => {
  let monotonicMs = 0;
  let wallMs = 1e12;
  const clock = {
    monotonicMs: () => monotonicMs,
    wallMs: () => Math.floor(wallMs),
  } as Clock;
  const { tracer, spans } = setup(1_000_000, clock);
  const startAfter = (ms: number): number => {
    monotonicMs += ms;
    wallMs += ms;
    tracer.start(PUT, "", "")!.end(GrpcCode.OK, "");
    return Number(spans.at(-1)!.startTime) / Number(NS);
  };
  const first = startAfter(10);
  expect(startAfter(0.75) - first).toBeCloseTo(0.75, 3);
  expect(startAfter(0.5) - first).toBeCloseTo(1.25, 3);
  wallMs -= 60_000;
  expect(Math.abs(startAfter(1) - wallMs)).toBeLessThanOrEqual(1);
  wallMs += 90_000;
  expect(Math.abs(startAfter(1) - wallMs)).toBeLessThanOrEqual(1);
});

const longState = (count: number) =>
  Array.from({ length: count }, (_, at) => `k${at}=${"v".repeat(200)}`).join();

test.each([
  ["spaces and empty entries", "a=1 ,, 1t@s=x y", "a=1,1t@s=x y"],
  ["a key in capitals", "a=1,B=2", ""],
  ["a repeated key", "a=1,a=2", ""],
  ["an equal sign in a value", "a=1=2", ""],
  ["33 entries", Array.from({ length: 33 }, (_, at) => `k${at}=v`).join(), ""],
  ["611 characters", longState(3), longState(3)],
  ["more than 1,024 characters", longState(9), longState(5)],
])("a tracestate with %s", (_, given, kept) => {
  const { tracer, spans } = setup(0);
  tracer.start(PUT, `00-${TRACE_ID}-${PARENT_ID}-01`, given)!.end(GrpcCode.OK, "");
  expect(spans[0]!.tracestate).toBe(kept);
});
