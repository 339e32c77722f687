import { afterAll, expect, spyOn, test } from "bun:test";
import { chownSync, mkdirSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs } from "../../../test/support/marks.ts";
import { DiskError } from "../disk.ts";
import { BunDisk } from "./bun-disk.ts";
import { libc } from "./libc.ts";
import { platformFiles } from "./platform/own-platform.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-disk-"));
afterAll(() => rmSync(directory, { recursive: true }));

test("BunDisk writes at a position, reads back, syncs, preallocates and truncates", async () => {
  const file = new BunDisk().open(join(directory, "a"), { create: true });
  file.preallocate(100_000);
  expect(file.sizeBytes()).toBe(100_000);
  file.writeManyAt([new Uint8Array([1, 2]), new Uint8Array([3]), new Uint8Array(0)], 5000);
  file.writeAt(new Uint8Array([9, 4, 9]), 1, 1, 5003);
  const back = new Uint8Array(6);
  expect(file.readAt(back, 1, 4, 5000)).toBe(4);
  expect([...back]).toEqual([0, 1, 2, 3, 4, 0]);
  expect(await new Promise((resolve) => file.sync(resolve))).toBeNull();
  file.truncate(3);
  expect(file.readAt(back, 0, 6, 0)).toBe(3);
  file.close();
});

needs({ libc: libc() !== null }).test(
  "only a failed sync drops the cached pages of a file",
  async () => {
    using drop = spyOn(libc(), "dropCachedPages");
    const file = new BunDisk().open(join(directory, "unsynced"), { create: true });
    file.syncNow();
    expect(await new Promise((resolve) => file.sync(resolve))).toBeNull();
    expect(drop).not.toHaveBeenCalled();
    const cause = Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
    using _sync = spyOn(platformFiles, "sync").mockImplementation((_, done) => done(cause));
    using _syncNow = spyOn(platformFiles, "syncNow").mockImplementation(() => {
      throw cause;
    });
    // The callback may end the process.
    expect(await new Promise((resolve) => file.sync(() => resolve(drop.mock.calls.length)))).toBe(
      1,
    );
    expect(() => file.syncNow()).toThrow(DiskError);
    expect(drop).toHaveBeenCalledTimes(2);
    file.close();
  },
);

test("BunDisk gives more buffers than one system call takes in order", () => {
  const file = new BunDisk().open(join(directory, "many"), { create: true });
  const buffers = Array.from({ length: 3000 }, (_, i) => new Uint8Array([i & 0xff, i >> 8]));
  file.writeManyAt(buffers, 0);
  const back = new Uint8Array(6000);
  file.readAt(back, 0, 6000, 0);
  for (let i = 0; i < 3000; i++) expect(back[2 * i]! | (back[2 * i + 1]! << 8)).toBe(i);
  file.close();
});

test("BunDisk truncates on another thread", async () => {
  const file = new BunDisk().open(join(directory, "shrinking"), { create: true });
  file.preallocate(5_000_000);
  expect(await new Promise((resolve) => file.truncateInBackground(10, resolve))).toBeNull();
  expect(file.sizeBytes()).toBe(10);
  file.close();
});

test("BunDisk errors name the operation, the path and the system's code", () => {
  const path = join(directory, "missing", "b");
  try {
    new BunDisk().open(path);
    expect.unreachable();
  } catch (error) {
    expect(error).toBeInstanceOf(DiskError);
    expect((error as DiskError).code).toBe("ENOENT");
    expect((error as DiskError).path).toBe(path);
  }
});

test("BunDisk tryLock is refused while another descriptor holds the lock", () => {
  const disk = new BunDisk();
  const first = disk.open(join(directory, "lock"), { create: true });
  const second = disk.open(join(directory, "lock"));
  expect(first.tryLock()).toBe(true);
  expect(second.tryLock()).toBe(false);
  first.close();
  expect(second.tryLock()).toBe(true);
  second.close();
});

test("BunDisk without syncs asks the system for none", async () => {
  for (const withoutSync of [false, true]) {
    using sync = spyOn(platformFiles, "sync");
    using syncNow = spyOn(platformFiles, "syncNow");
    const file = new BunDisk({ withoutSync }).open(join(directory, "unsynced"), { create: true });
    const synced = new Promise((done) => file.sync(done));
    file.syncNow();
    for (const spy of [sync, syncNow]) expect(spy).toHaveBeenCalledTimes(withoutSync ? 0 : 1);
    expect(await synced).toBeNull();
    file.close();
  }
});

test("a lock that fails for another reason than a held lock throws", () => {
  expect(() => platformFiles.tryLock(-1)).toThrow(expect.objectContaining({ code: "EBADF" }));
});

test("a closed file leaves the next owner of its descriptor alone", async () => {
  const file = new BunDisk().open(join(directory, "closed"), { create: true });
  file.tryLock();
  file.close();
  const next = new BunDisk().open(join(directory, "next"), { create: true });
  const byte = new Uint8Array(1);
  const closed = expect.objectContaining({ name: "DiskError", code: "EBADF" });
  const calls = [
    () => file.readAt(byte, 0, 1, 0),
    () => file.writeAt(byte, 0, 1, 0),
    () => file.writeManyAt([byte], 0),
    () => file.syncNow(),
    () => file.sizeBytes(),
    () => file.truncate(1),
    () => file.preallocate(1),
    () => file.tryLock(),
    () => file.isCurrent(),
  ];
  for (const call of calls) expect(call).toThrow(closed);
  expect(await new Promise((done) => file.sync(done))).toEqual(closed);
  expect(await new Promise((done) => file.truncateInBackground(1, done))).toEqual(closed);
  expect(file.isOnlyHandle()).toBe(false);
  file.close();
  expect(next.sizeBytes()).toBe(0);
  next.close();
});

test("a file keeps its descriptor until other threads have finished with it", async () => {
  const disk = new BunDisk();
  const file = disk.open(join(directory, "busy"), { create: true });
  file.tryLock();
  const running = [
    new Promise((done) => file.sync(done)),
    new Promise((done) => file.truncateInBackground(7, done)),
  ];
  file.close();
  const next = disk.open(join(directory, "bystander"), { create: true });
  expect(await Promise.all(running)).toEqual([null, null]);
  const again = disk.open(file.path);
  expect([next.sizeBytes(), again.sizeBytes(), again.tryLock()]).toEqual([0, 7, true]);
  for (const each of [next, again]) each.close();
});

test("BunDisk makes the names of all new directories durable", () => {
  const synced: string[] = [];
  class Watched extends BunDisk {
    override syncDirectory(path: string): void {
      synced.push(path);
      super.syncDirectory(path);
    }
  }
  const disk = new Watched();
  disk.makeDirectory(join(directory, "new/er/est"));
  expect(synced).toEqual([join(directory, "new/er"), join(directory, "new"), directory]);
  disk.makeDirectory(join(directory, "new/er"));
  expect(synced).toHaveLength(3);
});

needs("root").test(
  "BunDisk gives what root makes in somebody's directory to them, when it is told so",
  () => {
    const home = join(directory, "home");
    mkdirSync(home);
    chownSync(home, 1234, 5678);
    const disk = new BunDisk({ keepsOwners: true });
    disk.makeDirectory(join(home, "a", "b"));
    disk.open(join(home, "a", "b", "file"), { create: true, exclusive: true }).close();
    new BunDisk().open(join(home, "of-root"), { create: true }).close();
    disk.open(join(home, "of-root"), { create: true }).close();
    const owners = ["a", "a/b", "a/b/file", "of-root"].map((name) => {
      const { uid, gid } = statSync(join(home, name));
      return [uid, gid];
    });
    expect(owners).toEqual([
      [1234, 5678],
      [1234, 5678],
      [1234, 5678],
      [0, 0],
    ]);
  },
);
