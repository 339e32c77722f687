import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { warmUpFile } from "./warm-up.ts";

const SIZE_BYTES = 9_000_001;
const LAST_CHUNK_BYTES = SIZE_BYTES % (1 << 20);
const work = mkdtempSync(`${tmpdir()}/cairn-warm-up-`);
afterAll(() => rmSync(work, { recursive: true }));

function createFile(name) {
  writeFileSync(`${work}/${name}`, "");
  truncateSync(`${work}/${name}`, SIZE_BYTES);
  return `${work}/${name}`;
}

test("a warm-up reads the whole file, or as much as its limit allows", async () => {
  const path = createFile("whole");
  const sizes = [Infinity, 3_000_000, -1].map((limit) => warmUpFile(path, limit, () => false));
  expect(await Promise.all(sizes)).toEqual([SIZE_BYTES, 3_000_000, 0]);
});

test("a warm-up reads backward, until it is canceled or its file is removed or unreadable", async () => {
  const path = createFile("ended");
  let checks = 0;
  expect(await warmUpFile(path, Infinity, () => ++checks > 2)).toBe(LAST_CHUNK_BYTES + (1 << 20));
  expect(await warmUpFile(path, Infinity, () => rmSync(path, { force: true }))).toBe(
    LAST_CHUNK_BYTES + (3 << 20),
  );
  for (const unreadable of [path, work])
    expect(await warmUpFile(unreadable, Infinity, () => false)).toBe(0);
});
