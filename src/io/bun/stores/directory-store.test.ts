import { afterAll, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { platformFiles } from "../platform/own-platform.ts";
import { DirectoryStore } from "./directory-store.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-directory-store-"));
afterAll(() => rmSync(directory, { recursive: true }));

test("an object is created only when its data and every new directory above it are durable", async () => {
  using fileSyncs = spyOn(platformFiles, "sync");
  using directorySyncs = spyOn(platformFiles, "syncDirectoryAsync");
  const store = new DirectoryStore(join(directory, "archive"));
  await store.create("timeline/log/1", new Uint8Array(1));
  await store.create("timeline/log/2", new Uint8Array(1));
  expect(fileSyncs).toHaveBeenCalledTimes(2);
  const synced = [
    ".",
    "archive",
    "archive/timeline",
    "archive/timeline/log",
    "archive/timeline/log",
  ];
  expect(directorySyncs.mock.calls.flat()).toEqual(synced.map((name) => join(directory, name)));
});
