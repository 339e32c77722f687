import { expect, test } from "bun:test";
import { encoded, encodePutRequest, encodeTxnRequest, errTimeout } from "../../api/index.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import {
  CommandKind,
  encodeCommand,
  methodOfCommand,
  PendingResponse,
} from "../../state/machine/index.ts";
import { ApplyObserver } from "./apply-observer.ts";

function setup() {
  const logger = new RecordingLogger();
  const samples = [];
  const applySeconds = {
    with: (...labels) => ({ observe: (seconds) => samples.push([...labels, seconds]) }),
  };
  const observer = new ApplyObserver({
    instruments: { applySeconds },
    logger,
    limits: { slowApplyMs: 100 },
  });
  return { logger, samples, observer };
}

const putOf = (key) =>
  encodeCommand(CommandKind.put, 0, 0, "", 0, encoded(encodePutRequest, { key: utf8(key) }));

test("each kind of command and each outcome has its own histogram", () => {
  const { observer, samples } = setup();
  for (let kind = 0; kind <= 4; kind++) {
    for (const reply of [{}, errTimeout]) observer.observe(kind, reply, 0.01, EMPTY_BYTES);
  }
  expect([samples.length, new Set(samples.map(String)).size]).toEqual([8, 8]);
  observer.observe(CommandKind.put, {}, 0.02, EMPTY_BYTES);
  observer.observe(CommandKind.put, errTimeout, 0.03, EMPTY_BYTES);
  expect(samples.slice(8)).toEqual([
    ["Put", "true", 0.02],
    ["Put", "false", 0.03],
  ]);
});

test.each([
  ["the size of its response", { header: { revision: 5 } }, { response: "size:4" }],
  ["its error", errTimeout, { response: "", error: "request timed out" }],
])("a command that reaches the time limit is logged with %s", (_, reply, outcome) => {
  const { observer, logger } = setup();
  for (const seconds of [0.099, 0.1])
    observer.observe(CommandKind.put, reply, seconds, putOf("slow"));
  expect([observer.slowCount, logger.messages()]).toEqual([1, ["apply request took too long"]]);
  expect(logger.lines[0].fields).toEqual({
    took: "100.000ms",
    "expected-duration": "100ms",
    prefix: "",
    request: expect.stringContaining('key:"slow"'),
    ...outcome,
  });
});

test("the text of a slow command is limited", () => {
  const { observer, logger } = setup();
  observer.observe(CommandKind.put, {}, 1, putOf("k".repeat(5000)));
  expect(logger.lines[0].fields.request.length).toBeLessThanOrEqual(4096);
});

test.each([
  [false, "size:4"],
  [true, "size:-1"],
])("a pending response (with many operations: %p) is logged as %s", (hasMany, expected) => {
  const { observer, logger } = setup();
  const reply = Object.setPrototypeOf(
    { hasManyOperations: hasMany, outline: { header: { revision: 5 } } },
    PendingResponse.prototype,
  );
  observer.observe(CommandKind.put, reply, 1, putOf("slow"));
  expect(logger.lines[0].fields.response).toBe(expected);
});

test("the size of a response whose records are not read yet is that of its outline", () => {
  const { observer, logger } = setup();
  const reply = Object.create(PendingResponse.prototype, {
    hasManyOperations: { value: false },
    outline: { value: { header: { revision: 5 } } },
  });
  observer.observe(CommandKind.put, reply, 1, putOf("slow"));
  expect(logger.lines[0].fields.response).toBe("size:4");
});

test("a slow command without an RPC is logged too, and a long one with 4096 characters", () => {
  const { observer, logger } = setup();
  const success = Array(500).fill({ request_put: { key: utf8("key") } });
  const data = encodeCommand(CommandKind.txn, 0, 0, "", 0, encoded(encodeTxnRequest, { success }));
  const internal = Object.values(CommandKind).find((kind) => !methodOfCommand(kind));
  observer.observe(internal, {}, 1, data);
  const { request, response } = logger.lines[0].fields;
  expect([request.length, response]).toEqual([4096, "size:0"]);
});
