import { expect, test } from "bun:test";
import { until } from "../../../test/support/until.ts";
import { CompareCompareResult, CompareCompareTarget } from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { useFakeCluster } from "../testing/fake-cluster.ts";

const { member, client } = useFakeCluster();

/** Starts a member with one key. `intercept` returns true if it takes care of a write itself. */
async function counterMember(value?: string, intercept = (_call) => false) {
  const state = { kv: value === undefined ? null : { value: utf8(value), mod_revision: 1 } };
  const calls = [];
  const endpoint = await member((name, request, call) => {
    calls.push(name);
    if (name === "Range") return call.answer({ kvs: state.kv === null ? [] : [state.kv] });
    if (name !== "Txn") return call.answer({});
    if (intercept(call)) return;
    call.answer(apply(request));
  });
  function apply({ compare, success, failure }) {
    const revision = state.kv?.mod_revision ?? 0;
    const succeeded = compare.every(({ target, result, value, mod_revision }) =>
      target === CompareCompareTarget.MOD
        ? mod_revision === revision
        : Buffer.compare(state.kv.value, value) === (result === CompareCompareResult.LESS ? -1 : 0),
    );
    const responses = (succeeded ? success : failure).map(({ request_put, request_txn }) => {
      if (request_txn) return { response_txn: apply(request_txn) };
      if (!request_put) return { response_range: { kvs: [state.kv] } };
      state.kv = { ...request_put, mod_revision: revision + 1 };
      return { response_put: {} };
    });
    return { succeeded, responses };
  }
  const count = (name) => calls.filter((each) => each === name).length;
  return { endpoint, state, count, stored: () => utf8Text(state.kv.value) };
}

test("concurrent increments of several clients are exact, and share their writes", async () => {
  const { endpoint, state, stored } = await counterMember();
  const clients = [1, 2, 3].map(() => client(endpoint, { timeout: "5m" }));
  const values = await Promise.all(
    Array.from({ length: 600 }, (_, i) => clients[i % 3].increment("n")),
  );
  expect(values.sort((a, b) => a - b)).toEqual(Array.from({ length: 600 }, (_, i) => i + 1));
  expect(stored()).toBe("600");
  expect(state.kv.mod_revision).toBeLessThanOrEqual(6);
});

test.each([
  [1, 1, 2],
  [-1, -1, 2],
  [63, 1, 2],
  [1000, 1000, 2],
  [-5, 10, 2],
  [64, 1, 4],
  [1, 1000, 4],
])(
  "an increment succeeds although others add %i before its writes",
  async (others, amount, writes) => {
    const { endpoint, state, count, stored } = await counterMember("-70", () => {
      if (count("Txn") > 3) return false;
      const value = utf8(String(Number(stored()) + others));
      state.kv = { value, mod_revision: state.kv.mod_revision + 1 };
      return false;
    });
    const expected = -70 + others * Math.min(writes, 3) + amount;
    expect(await client(endpoint).increment("n", amount)).toBe(expected);
    expect([stored(), count("Txn")]).toEqual([String(expected), writes]);
  },
);

test("only the increment that creates the key sets its TTL", async () => {
  const { endpoint, state } = await counterMember();
  const kv = client(endpoint);
  await kv.increment("n", 5, { ttl: "1m" });
  expect(state.kv.ttl_ms).toBe(60_000);
  expect(await kv.increment("n", -7, { ttl: "1m" })).toBe(-2);
  expect([state.kv.ignore_lease, state.kv.ttl_ms]).toEqual([true, undefined]);
});

test.each(["text", "1.5", "", "9007199254740991"])(
  "the value %p is not incremented",
  async (value) => {
    const { endpoint, count } = await counterMember(value);
    await expect(client(endpoint).increment("n")).rejects.toMatchObject({ code: "INVALID" });
    await expect(client(endpoint).increment("n", 0.5)).rejects.toBeInstanceOf(TypeError);
    expect(count("Txn")).toBe(0);
  },
);

test("an increment with an unknown outcome is not retried", async () => {
  const lose = (call) => call.finish(14, "etcdserver: request timed out") ?? true;
  const { endpoint, count } = await counterMember("1", lose);
  await expect(client(endpoint).increment("n")).rejects.toMatchObject({ mayHaveHappened: true });
  expect(count("Txn")).toBe(1);
});

test("a canceled increment reports whether it was sent, and does not affect the others", async () => {
  const held = [];
  const { endpoint, stored } = await counterMember(
    "0",
    (call) => held.length === 0 && held.push(call) > 0,
  );
  const kv = client(endpoint, { timeout: "5m" });
  const controller = new AbortController();
  const cancelable = () =>
    kv.increment("n", 100, { signal: controller.signal }).catch((error) => error);
  const sent = cancelable();
  await until(() => held.length > 0);
  const [unsent, other] = [cancelable(), kv.increment("n")];
  controller.abort();
  expect(await sent).toMatchObject({ code: "CANCELED", mayHaveHappened: true });
  expect(await unsent).toMatchObject({ code: "CANCELED", mayHaveHappened: false });
  held[0].answer({ succeeded: false });
  expect([await other, stored()]).toEqual([1, "1"]);
});
