import { expect, test } from "bun:test";
import { Fence } from "./fence.ts";

test("a fence is open until it has an owner, who then decides", () => {
  const fence = new Fence();
  expect([fence.isOpen(), fence.applyLimit()]).toEqual([true, Infinity]);
  fence.owner = { applyLimit: () => 7, isOwner: (arrivedMs) => arrivedMs < 5 };
  expect([fence.isOpen(4), fence.isOpen(5), fence.applyLimit()]).toEqual([true, false, 7]);
});
