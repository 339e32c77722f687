import { expect, test } from "bun:test";
import { until } from "../../../test/support/until.ts";
import {
  DELIMITED_PROTOBUF,
  encoded,
  encodeRangeResponse,
  errCompacted,
  PieceReader,
} from "../../api/index.ts";
import { ByteBudget } from "../http2/index.ts";
import { testApplication } from "../testing/application.ts";

const responseOf = (valueBytes) => ({
  header: { revision: 7 },
  kvs: [{ key: Buffer.from("k"), value: Buffer.alloc(valueBytes, 200) }],
  count: 1,
});

function range(serve, accept, info = {}) {
  const { fetch } = testApplication({ services: { kv: { range: (_, call) => serve(call) } } });
  return fetch("/v3/kv/range", { method: "POST", body: "{}", headers: { accept } }, info);
}

test.each([0, 65_000, 66_000, 1_000_000])(
  "a response with a value of %d bytes is sent as protobuf after its length",
  async (valueBytes) => {
    const message = responseOf(valueBytes);
    const response = await range((call) => call.succeed(message), `${DELIMITED_PROTOBUF},*/*`);
    expect(response.headers.get("content-type")).toBe(DELIMITED_PROTOBUF);
    expect(response.headers.get("vary")).toBe("Accept");
    const reader = new PieceReader([await response.bytes()]);
    expect(reader.take(reader.varint())).toEqual(encoded(encodeRangeResponse, message));
    expect(reader.leftBytes).toBe(0);
  },
);

test.each(["*/*", "application/x-protobuf", `application/json,${DELIMITED_PROTOBUF}`])(
  "a request that accepts %s gets JSON",
  async (accept) => {
    const response = await range((call) => call.succeed({ count: 1 }), accept);
    expect(await response.text()).toBe('{"count":"1"}');
  },
);

test("an error is always JSON", async () => {
  const response = await range((call) => call.fail(errCompacted), DELIMITED_PROTOBUF);
  expect(await response.json()).toMatchObject({ message: errCompacted.message });
});

test("a response for which the connection has no room is dropped, as it is in JSON", async () => {
  const answers = Object.assign(new ByteBudget().open(), { allows: () => false });
  const serve = (call) => call.succeed(responseOf(1_000_000));
  const statusOf = async (accept) => (await range(serve, accept, { answers })).status;
  expect([await statusOf(DELIMITED_PROTOBUF), await statusOf("*/*")]).toEqual([429, 429]);
});

test.each([60_000, 1_000_000])(
  "the parts of %d bytes that have been sent no longer count as unread",
  async (valueBytes) => {
    const budget = new ByteBudget();
    const serve = (call) => call.succeed(responseOf(valueBytes));
    const response = await range(serve, DELIMITED_PROTOBUF, { answers: budget.open() });
    const { value } = await response.body.getReader().read();
    expect(budget.bytes).toBeLessThanOrEqual(Math.max(0, valueBytes - value.length));
  },
);

test.each(["reads", "cancels"])(
  "a response counts as unread until the client %s it",
  async (end) => {
    const budget = new ByteBudget();
    const answers = budget.open();
    const serve = (call) => call.succeed(responseOf(1_000_000));
    const response = await range(serve, DELIMITED_PROTOBUF, { answers });
    expect(budget.bytes).toBeGreaterThan(800_000);
    await (end === "reads" ? response.bytes() : response.body.cancel());
    await until(() => budget.bytes === 0);
  },
);
