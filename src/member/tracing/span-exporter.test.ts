import { expect, test } from "bun:test";
import { GrpcCode } from "../../api/index.ts";
import { Counter } from "../../base/metrics.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { ExportError } from "./export-error.ts";
import { type ExportResponse, type SpanInit, SpanKind } from "./generated/messages.ts";
import { SpanExporter } from "./span-exporter.ts";

const SPAN: SpanInit = {
  traceId: new Uint8Array(16).fill(1),
  spanId: new Uint8Array(8).fill(2),
  name: "etcdserverpb.KV/Put",
  kind: SpanKind.SERVER,
  startTime: 1n,
  endTime: 2n,
};
const TAKEN: ExportResponse = { partialSuccess: undefined };

function setup() {
  const clock = new SimClock();
  const logger = new RecordingLogger();
  const requests: {
    bytes: number;
    answer(response: ExportResponse): void;
    fail(error?: Error): void;
  }[] = [];
  const [sent, dropped] = [new Counter(), new Counter()];
  const exporter = new SpanExporter({
    clock,
    random: new SeededRandom(1),
    logger,
    address: "collector:4317",
    sent,
    dropped,
    send: ({ length }) =>
      new Promise((answer, fail) =>
        requests.push({
          bytes: length,
          answer,
          fail: (error = new Error("connection refused")) => fail(error),
        }),
      ),
  });
  const add = (count: number) => {
    for (let i = 0; i < count; i++) exporter.add(SPAN);
  };
  return { clock, logger, requests, sent, dropped, exporter, add };
}

/** Lets what follows an answer run. */
const settled = () => new Promise((done) => setImmediate(done));

test("spans wait five seconds or for 511 others, and leave together", async () => {
  const { clock, requests, sent, add } = setup();
  add(2);
  clock.advance(4999);
  expect(requests.length).toBe(0);
  clock.advance(1);
  expect(requests.length).toBe(1);
  requests[0]!.answer(TAKEN);
  await settled();
  add(512);
  expect(requests.length).toBe(1);
  clock.advance(0);
  expect(requests.length).toBe(2);
  expect(requests[1]!.bytes).toBe(256 * requests[0]!.bytes);
  requests[1]!.answer(TAKEN);
  await settled();
  expect(sent.value).toBe(514);
  expect(clock.pendingCount).toBe(0);
});

test("a collector that is down is named once, and what finds no room is dropped and counted", async () => {
  const { clock, logger, requests, sent, dropped, add } = setup();
  add(512);
  clock.advance(0);
  add(5000);
  expect([requests.length, dropped.value]).toEqual([1, 5000 - 2048]);
  requests[0]!.fail();
  await settled();
  // The next request is on its way with all that waited.
  expect([requests.length, dropped.value]).toEqual([2, 5000 - 2048 + 512]);
  requests[1]!.fail();
  await settled();
  expect(dropped.value).toBe(5512);
  expect(logger.lines).toEqual([
    {
      level: "warn",
      message: "failed to export traces to the collector",
      fields: { address: "collector:4317", error: "connection refused" },
    },
  ]);
  add(1);
  clock.advance(5000);
  requests[2]!.answer(TAKEN);
  await settled();
  expect(logger.messages().slice(1)).toEqual(["resumed exporting traces to the collector"]);
  expect(sent.value).toBe(1);
});

test("spans that the collector refuses count as dropped", async () => {
  const { clock, logger, requests, sent, dropped, add } = setup();
  add(3);
  clock.advance(5000);
  requests[0]!.answer({ partialSuccess: { rejectedSpans: 2, message: "quota" } });
  await settled();
  expect([sent.value, dropped.value]).toEqual([1, 2]);
  expect(logger.lines[0]!.fields.error).toBe("quota");
});

test("flush waits for what is on its way and sends the rest", async () => {
  const { clock, requests, sent, exporter, add } = setup();
  add(1);
  clock.advance(5000);
  add(1);
  const flushed = exporter.flush();
  requests[0]!.answer(TAKEN);
  await settled();
  requests[1]!.answer(TAKEN);
  await flushed;
  expect(sent.value).toBe(2);
});

/** A status whose RetryInfo asks for 7 seconds. */
const WAIT_7S = btoa(
  "\x1a\x30\x0a\x28type.googleapis.com/google.rpc.RetryInfo\x12\x04\x0a\x02\x08\x07",
);

test.each([
  ["Unavailable", undefined, 1000],
  ["Unavailable", "//8=", 1000],
  ["Unavailable", WAIT_7S, 7000],
  ["ResourceExhausted", WAIT_7S, 7000],
  ["ResourceExhausted", undefined, null],
  ["InvalidArgument", WAIT_7S, null],
])("a batch that fails with %s (%p) is retried after %p ms", async (name, details, delayMs) => {
  const { clock, requests, sent, dropped, add } = setup();
  add(3);
  clock.advance(5000);
  requests[0]!.fail(new ExportError({ code: GrpcCode[name], description: name, details }));
  await settled();
  for (const ms of [(delayMs ?? 2) / 2 - 1, (delayMs ?? 60_000) / 2 + 1]) {
    expect(requests.length).toBe(1);
    clock.advance(ms);
    await settled();
  }
  requests[1]?.answer(TAKEN);
  await settled();
  expect([sent.value, dropped.value]).toEqual(delayMs === null ? [0, 3] : [3, 0]);
});

test("retries back off, and end within a minute", async () => {
  const { clock, logger, requests, dropped, add } = setup();
  add(1);
  for (let second = 0; second < 66; second++) {
    clock.advance(1000);
    await settled();
    requests.at(-1)?.fail(new ExportError({ code: GrpcCode.Unavailable, description: "busy" }));
    await settled();
  }
  expect(requests.length).toBeWithin(5, 9);
  expect([dropped.value, clock.pendingCount, logger.lines.length]).toEqual([1, 0, 1]);
});
