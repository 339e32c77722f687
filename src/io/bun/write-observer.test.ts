import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { BunDisk } from "./bun-disk.ts";

const work = mkdtempSync(`${tmpdir()}/cairn-observer-`);
afterAll(() => rmSync(work, { recursive: true }));

test.each([
  ["writeAt", ({ file }) => file.writeAt(new Uint8Array(2), 0, 2, 0)],
  ["writeManyAt", ({ file }) => file.writeManyAt([new Uint8Array(2)], 0)],
  ["truncate", ({ file }) => file.truncate(1)],
  ["truncateInBackground", ({ file }) => file.truncateInBackground(1, () => {})],
  ["preallocate", ({ file }) => file.preallocate(100)],
  ["rename", ({ disk, file }) => disk.rename(file.path, `${file.path}.moved`)],
  ["remove", ({ disk, file }) => disk.remove(file.path)],
])("%s changes nothing before the observer has allowed it", (name, change) => {
  const beforeWrite = () => {
    throw new Error("another owner");
  };
  const disk = new BunDisk({ observer: { beforeWrite } });
  writeFileSync(`${work}/${name}`, "data");
  const file = disk.open(`${work}/${name}`);
  expect(() => change({ disk, file })).toThrow("another owner");
  file.close();
  expect(readFileSync(file.path, "utf8")).toBe("data");
});
