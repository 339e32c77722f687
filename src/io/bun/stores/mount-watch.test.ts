import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DirectoryStore } from "./directory-store.ts";
import { mountPointOf } from "./mount-watch.ts";

const BYTES = new Uint8Array([1]);
let place: string;
let store: DirectoryStore;

beforeEach(async () => {
  place = mkdtempSync(join(tmpdir(), "cairn-mount-"));
  store = new DirectoryStore(join(place, "share", "archive"));
  await store.create("a", BYTES);
});
afterEach(() => rmSync(place, { recursive: true }));

test("a directory whose share is unmounted is unreachable until it returns", async () => {
  const [share, away] = [join(place, "share"), join(place, "away")];
  renameSync(share, away);
  mkdirSync(share);
  await expect(store.create("b", BYTES)).rejects.toMatchObject({ isTransient: true });
  await expect(store.read("a")).rejects.toThrow("mount the original file system again");
  expect(readdirSync(share)).toEqual([]);
  renameSync(away, share);
  expect(await store.create("b", BYTES)).toBe(true);
});

test("concurrent first calls accept an empty directory at the expected mount point", async () => {
  const empty = new DirectoryStore(join(place, "new"), await mountPointOf(place));
  expect(await Promise.all([empty.list(""), empty.list("")])).toEqual([[], []]);
});

test("a directory that was removed is created again", async () => {
  rmSync(join(place, "share", "archive"), { recursive: true });
  expect(await store.list("")).toEqual([]);
  expect(await store.create("a", BYTES)).toBe(true);
});

test("an empty directory is unreachable if its earlier mount point is gone", async () => {
  const empty = new DirectoryStore(join(place, "other", "archive"), join(place, "other"));
  await expect(empty.list("")).rejects.toThrow("mount the original file system again");
  const moved = new DirectoryStore(join(place, "share", "archive"), join(place, "share"));
  expect(await moved.list("")).toHaveLength(1);
});
