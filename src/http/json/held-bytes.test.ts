import { expect, test } from "bun:test";
import { errTooLargeForMemory } from "../../api/index.ts";
import { ByteBudget } from "../http2/index.ts";
import { HeldBytes } from "./held-bytes.ts";

const MIB = 1 << 20;

function fill(budget) {
  const held = new HeldBytes(budget.open());
  while (held.addDecoded(MIB));
}

test("a request that fills the share alone is too large, and must not be retried", () => {
  expect(() => fill(new ByteBudget(32 * MIB))).toThrow(errTooLargeForMemory);
  expect([errTooLargeForMemory.code, errTooLargeForMemory.retryMs]).toEqual([3, 0]);
});

test("a request that only lacks room beside others, or under pressure, may be retried", () => {
  const [busy, pressed] = [new ByteBudget(32 * MIB), new ByteBudget(32 * MIB)];
  busy.open().add(12 * MIB);
  pressed.resize(8 * MIB);
  for (const budget of [busy, pressed]) expect(() => fill(budget)).not.toThrow();
});
