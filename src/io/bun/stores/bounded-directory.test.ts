import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { platformFiles } from "../platform/own-platform.ts";
import { shareOfThreads } from "../thread-pool.ts";
import { BoundedDirectory } from "./bounded-directory.ts";
import { DirectoryStore } from "./directory-store.ts";
import { openWitnessStore } from "./open-object-store.ts";

const BYTES = new Uint8Array([1]);
let root: string;

beforeEach(async () => {
  root = await fs.mkdtemp(join(tmpdir(), "cairn-bounded-"));
});
afterEach(() => fs.rm(root, { recursive: true }));

const attemptOf = ({ signal } = new AbortController()) => ({ signal, noteProgress() {} });

test("all stores of a process share their threads, and an aborted call never starts", async () => {
  const stores = [new BoundedDirectory(`file://${root}`), new BoundedDirectory(`file://${root}`)];
  for (const store of stores) await store.create("a", BYTES, attemptOf());
  const mount = Promise.withResolvers();
  using read = spyOn(DirectoryStore.prototype, "read").mockReturnValue(mount.promise);
  const aborts = Array.from({ length: 2 * shareOfThreads(1) }, () => new AbortController());
  const calls = aborts.map((abort, at) => stores[at % 2].read("a", attemptOf(abort)));
  const outcomes = Promise.allSettled(calls);
  for (const abort of aborts) abort.abort();
  expect((await outcomes).filter(({ status }) => status !== "rejected")).toEqual([]);
  const next = stores[0].read("a", attemptOf());
  expect(read).toHaveBeenCalledTimes(shareOfThreads(1 / 2));
  mount.resolve(BYTES);
  expect(await next).toEqual(BYTES);
  expect(read).toHaveBeenCalledTimes(shareOfThreads(1 / 2) + 1);
});

test("a witness does not wait for a hung archive, or keep its calls from timing out", async () => {
  const archive = new BoundedDirectory(`file://${root}`);
  const witness = openWitnessStore(`file://${root}`, "");
  await archive.create("a", BYTES, attemptOf());
  const mount = Promise.withResolvers();
  using _read = spyOn(DirectoryStore.prototype, "read").mockReturnValue(mount.promise);
  let progressCount = 0;
  const calls = Array.from({ length: shareOfThreads(1) + 1 }, () =>
    archive.read("a", { ...attemptOf(), noteProgress: () => progressCount++ }),
  );
  expect([await witness.create("b", BYTES, attemptOf()), progressCount]).toEqual([true, 0]);
  mount.resolve(BYTES);
  await Promise.all(calls);
});

test("a timeout of the mount does not choose between the two meanings of an address", async () => {
  await fs.mkdir(join(root, "my%20backup"));
  const warnings = [];
  const logger = { warn: (text) => warnings.push(text) };
  const store = new BoundedDirectory(`file://${root}/my%20backup`, undefined, logger);
  const timeout = Object.assign(new Error("timed out"), { code: "ETIMEDOUT" });
  using _stat = spyOn(fs, "stat").mockRejectedValueOnce(timeout);
  await expect(store.list("", attemptOf())).rejects.toMatchObject({ isTransient: true });
  await store.create("a", BYTES, attemptOf());
  expect(await fs.readdir(root)).toEqual(["my%20backup"]);
  expect(warnings).toEqual([expect.stringContaining("is not percent-decoded")]);
});

test("the meaning of an address is chosen only once its file system is mounted", async () => {
  const share = join(root, "share");
  const store = new BoundedDirectory(`file://${share}/my%20backup`, share);
  await expect(store.list("", attemptOf())).rejects.toThrow("mount the original file system");
  await new DirectoryStore(join(share, "my%20backup")).create("a", BYTES);
  expect(await store.list("", attemptOf())).toHaveLength(1);
});

test("every sync of a new directory is progress for its write and for all that wait", async () => {
  const store = new BoundedDirectory(`file://${root}`);
  const syncsSinceProgress = new Array(2 * shareOfThreads(1)).fill(0);
  const seen = [];
  using _sync = spyOn(platformFiles, "syncDirectoryAsync").mockImplementation(async (path) => {
    if (path.endsWith("/log")) return;
    for (const at of syncsSinceProgress.keys()) seen.push(syncsSinceProgress[at]++);
  });
  await store.read("a", attemptOf());
  const write = (_, at) => {
    const noteProgress = () => syncsSinceProgress.fill(0, at, at + 1);
    return store.create(`a/b/log/${at}`, BYTES, Object.assign(attemptOf(), { noteProgress }));
  };
  await Promise.all(syncsSinceProgress.map(write));
  expect(seen).toEqual(new Array(3 * syncsSinceProgress.length).fill(0));
});
