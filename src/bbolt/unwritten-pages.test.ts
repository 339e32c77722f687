import { expect, test } from "bun:test";
import { UnwrittenPages } from "./unwritten-pages.ts";

test("short runs share zeroed memory that is reused, so their readers get one copy", () => {
  const [pages, other] = [new UnwrittenPages(1024), new UnwrittenPages(1024)];
  // Another borrower keeps the free chunks from being collected.
  other.add(2, 1);
  const runs = [32, 32, 32, 32, 33].map((count, id) => pages.add(id, count).fill(1, 100));
  expect(runs.map(({ buffer }) => buffer === runs[0].buffer)).toEqual([
    true,
    true,
    true,
    true,
    false,
  ]);
  expect([0, 4].map((id) => pages.get(id).bytes.buffer === runs[id].buffer)).toEqual([false, true]);
  expect(pages.get(0)).toBe(pages.get(0));
  pages.clear();
  const next = pages.add(9, 1);
  expect([pages.get(0), next.buffer === runs[0].buffer, next.includes(1)]).toEqual([
    undefined,
    true,
    false,
  ]);
  other.clear();
});
