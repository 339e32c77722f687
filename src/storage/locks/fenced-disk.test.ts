import { expect, spyOn, test } from "bun:test";
import { setImmediate } from "node:timers/promises";
import { DiskError, MemoryDisk } from "../../io/index.ts";
import { FencedDisk } from "./fenced-disk.ts";

const CAUSE = new DiskError("write", "/a", "ENOSPC", "no space left on device");

test("every file is closed once, and only after the running calls have returned", async () => {
  const disk = new MemoryDisk();
  const [running, closed] = [[], []];
  spyOn(disk, "open").mockImplementation((path) => ({
    path,
    sync: (done) => running.push(done),
    truncateInBackground: (_, done) => running.push(done),
    close: () => closed.push(path),
  }));
  const fenced = new FencedDisk(disk);
  const [synced, truncated, idle, own] = ["a", "b", "c", "d"].map((name) => fenced.disk.open(name));
  const completed = [];
  synced.sync(() => completed.push("sync"));
  truncated.truncateInBackground(0, () => completed.push("truncate"));
  own.close();
  fenced.fence(CAUSE);
  synced.close();
  expect(() => idle.syncNow()).toThrow(CAUSE);
  expect(() => fenced.disk.open("e")).toThrow(CAUSE);
  const closing = fenced.closeFiles();
  for (const finish of running) {
    await setImmediate();
    expect(closed).toEqual(["d"]);
    finish(null);
  }
  await closing;
  expect([closed, completed]).toEqual([["d", "a", "b", "c"], []]);
});
