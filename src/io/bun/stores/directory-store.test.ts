import { afterAll, expect, spyOn, test } from "bun:test";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { long } from "../../../../test/support/marks.ts";
import { platformFiles } from "../platform/own-platform.ts";
import { DirectoryStore, storeErrorOf } from "./directory-store.ts";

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

test("a listing skips the folders of others, and a file that was just removed", async () => {
  const root = join(directory, "shared");
  const store = new DirectoryStore(root);
  await store.create("a/log/1", new Uint8Array(1));
  symlinkSync("gone", join(root, "a/log/2"));
  mkdirSync(join(root, "lost+found"), { mode: 0 });
  expect(await store.list("a")).toMatchObject([{ name: "a/log/1", bytes: 1 }]);
  chmodSync(join(root, "lost+found"), 0o700);
});

test("removing the last object of a directory removes it, except for the root", async () => {
  const root = join(directory, "emptied");
  const store = new DirectoryStore(root);
  for (const name of ["a/part/1/x", "a/log/1"]) await store.create(name, new Uint8Array(1));
  await store.remove("a/part/1/x");
  expect(readdirSync(join(root, "a"))).toEqual(["log"]);
  await store.remove("a/log/1");
  expect(readdirSync(root)).toEqual([]);
});

test("a write succeeds if another process removes its new directory in between", async () => {
  const root = join(directory, "raced");
  const store = new DirectoryStore(root);
  using syncs = spyOn(platformFiles, "syncDirectoryAsync");
  syncs.mockImplementationOnce(() => new DirectoryStore(root).remove("a/log/0"));
  expect(await store.create("a/log/1", new Uint8Array(1))).toBe(true);
  expect(await store.list("")).toMatchObject([{ name: "a/log/1" }]);
  const synced = ["a", "a/log"].map((name) => join(root, name));
  expect(syncs.mock.calls.flat().slice(-3)).toEqual([root, ...synced]);
});

long.test(
  "a long listing continues in the middle of a folder, in the order of whole names",
  async () => {
    const root = join(directory, "paged");
    const inner = Array.from({ length: 10_005 }, (_, at) => `a/b/${100_000 + at}`);
    const names = ["a/b-", ...inner, "a/b0", "c"];
    mkdirSync(join(root, "a/b"), { recursive: true });
    for (const name of names) writeFileSync(join(root, name), "");
    const store = new DirectoryStore(root);
    const { objects, nextToken } = await store.list("");
    const rest = await store.list("", undefined, nextToken);
    expect([...objects, ...rest].map(({ name }) => name)).toEqual(names);
    const later = await store.list("a/", undefined, "", inner.at(-2));
    expect(later.map(({ name }) => name)).toEqual([inner.at(-1), "a/b0"]);
  },
);

test.each([
  ["link", "ENOTSUP", true],
  ["link", "EPERM", true],
  ["link", "EACCES", false],
  ["open", "EPERM", false],
])("the error of %s with %s names hard links: %p", (syscall, code, namesLinks) => {
  const { message } = storeErrorOf("create a", Object.assign(new Error(code), { syscall, code }));
  const hint = namesLinks ? "; the file system must support hard links" : "";
  expect(message).toBe(`create a: ${code}${hint}`);
});
