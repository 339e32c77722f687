import { expect, test } from "bun:test";
import { Node } from "./node.ts";

test("the leaf after a full one gets no more memory than a large value needs", () => {
  const value = new Uint8Array(1_000_000).fill(7);
  const full = new Node(true);
  full.insertLeaf(0, 0, Uint8Array.of(1), value);
  expect(full.hasRoom(1)).toBe(false);
  const next = full.nextLeaf(0, Uint8Array.of(2), value);
  expect(next.bytes.length).toBe(1 + value.length);
  expect([full.count, next.count, next.value(0)]).toEqual([1, 1, value]);
});
