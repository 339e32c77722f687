import { expect, test } from "bun:test";
import { spoolItems } from "./files.ts";

test("spooled items are all read first, and come back unchanged", async () => {
  const items = [0, 5, 600_000, 200_000, 1].map((size, i) => ({
    value: new Uint8Array(size).fill(255 - i),
    expected: i,
  }));
  const unread = [...items];
  async function* source() {
    while (unread.length > 0) yield unread.shift();
  }
  const found = [];
  for await (const item of spoolItems(source())) {
    expect(unread).toHaveLength(0);
    found.push(item);
  }
  expect(found).toEqual(items);
});
