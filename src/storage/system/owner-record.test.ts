import { afterAll, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import {
  closeSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  readSync,
  rmSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { isUnreleased, OwnerRecord } from "./owner-record.ts";

const work = mkdtempSync(join(tmpdir(), "cairn-owner-"));
afterAll(() => rmSync(work, { recursive: true }));

const settle = () => new Promise(setImmediate);

/** A directory whose lock every process gets. Each process has its own clock, which stands still unless it runs. */
function directory() {
  const dataDirectory = mkdtempSync(join(work, "data-"));
  mkdirSync(join(dataDirectory, "member"));
  const path = join(dataDirectory, "member", "owner");
  const process = (mount, meanwhile = (_ms) => {}, createsRecord = true) => {
    const clock = new SimClock();
    const startMs = clock.monotonicMs();
    /** Calls in the background complete without real threads. A write first waits for `beforeWrite`. */
    const disk = { writes: 0, loss: "", beforeWrite: () => {} };
    const open = async (...args) => {
      const descriptor = openSync(...args);
      return {
        read: async (buffer) => ({ buffer, bytesRead: readSync(descriptor, buffer) }),
        write: async (text, position) => {
          disk.writes++;
          await disk.beforeWrite();
          writeSync(descriptor, text, position);
        },
        [Symbol.asyncDispose]: async () => closeSync(descriptor),
      };
    };
    const idle = async (ms) => {
      for (let left = ms; left > 0; left -= 500) {
        clock.advance(500);
        await settle();
      }
    };
    /** Lets time pass without a turn of the event loop. */
    const write = (ms) => {
      clock.advance(ms);
      record.beforeWrite();
    };
    const record = new OwnerRecord({
      dataDirectory,
      clock,
      createsRecord,
      open,
      onLost: (message) => {
        disk.loss = message;
        throw new Error(message);
      },
      sleep: (ms) => {
        clock.advance(ms);
        meanwhile(ms);
      },
      mountOf: () => mount.repeat(16),
    });
    const start = () => {
      if (!record.tryAcquire()) throw new Error("another member is using it");
      record.beforeWrite();
      return clock.monotonicMs() - startMs;
    };
    return { record, clock, start, disk, idle, write };
  };
  return { path, process };
}

test("a member on another mount is rejected within three seconds, and writes nothing", () => {
  const { path, process } = directory();
  const owner = process("a");
  expect(owner.start()).toBe(0);
  const id = readFileSync(path, "latin1").slice(0, 16);
  let waitedMs = 0;
  const second = process("b", (ms) => {
    waitedMs += ms;
    owner.write(ms);
  });
  expect(second.start).toThrow("another member is using");
  second.record.release();
  expect(waitedMs).toBeLessThan(3000);
  expect(readFileSync(path, "latin1")).toStartWith(id);
});

test("only the record of a crash on another mount delays a start", () => {
  const { process } = directory();
  process("a").start();
  expect(process("a").start()).toBe(0);
  const moved = process("b");
  expect(moved.start()).toBeWithin(2000, 3000);
  moved.record.release();
  expect(process("c").start()).toBe(0);
});

test("a crash stays visible after a tool has written, until a member has stopped", () => {
  const { path, process } = directory();
  const isUnreleasedAfter = ({ start, record }) => {
    start();
    record.release();
    return isUnreleased(path);
  };
  const tool = () => process("a", undefined, false);
  process("a").start();
  expect([tool(), process("a"), tool()].map(isUnreleasedAfter)).toEqual([true, false, false]);
});

test("a start waits for an owner that stops meanwhile", () => {
  const { process } = directory();
  const owner = process("a");
  owner.start();
  let waitedMs = 0;
  const second = process("b", (ms) => {
    owner.write(ms);
    waitedMs += ms;
    if (waitedMs === 2000) owner.record.release();
  });
  expect(second.start()).toBe(2000);
});

test.each(["monotonicMs", "wallMs"])(
  "after a pause in %s, a replaced owner does not write",
  (name) => {
    const { process } = directory();
    const owner = process("a");
    owner.start();
    for (let count = 0; count < 20; count++) owner.write(1000);
    process("b").start();
    const resumedMs = owner.clock[name]() + 2800;
    owner.clock[name] = () => resumedMs;
    expect(() => owner.record.beforeWrite()).toThrow("was overwritten");
  },
);

test("of two members that find the directory free, only the first one writes", () => {
  const { process } = directory();
  const [first, second] = [process("a"), process("b")];
  second.record.tryAcquire();
  first.start();
  expect(() => second.record.beforeWrite()).toThrow("another member is using");
});

function owned() {
  const { path, process } = directory();
  const owner = process("a");
  owner.start();
  return { path, process, owner, counter: () => readFileSync(path, "latin1").slice(34).trim() };
}

/** Makes the owner's next renewal hang in its write. Returns a function that lets the write complete. */
async function freeze(owner) {
  const thawed = Promise.withResolvers();
  owner.disk.beforeWrite = () => thawed.promise;
  await owner.idle(5000);
  return () => {
    thawed.resolve();
    return settle();
  };
}

test("an owner notices an earlier copy of its own record", async () => {
  const { path, owner } = owned();
  cpSync(path, `${path}.copy`);
  await owner.idle(500);
  cpSync(`${path}.copy`, path);
  await owner.idle(500);
  expect(owner.disk.loss).toContain("was overwritten");
});

test("an idle owner renews in the background, one renewal at a time", async () => {
  const { owner, counter } = owned();
  await owner.idle(1500);
  expect([counter(), owner.disk.writes]).toEqual(["4", 3]);
  const thaw = await freeze(owner);
  owner.record.beforeWrite();
  expect([counter(), owner.disk.writes]).toEqual(["4", 4]);
  await thaw();
  await owner.idle(500);
  expect([counter(), owner.disk.loss]).toEqual(["6", ""]);
});

test("a renewal that has begun to read writes nothing after the release", async () => {
  const { owner, counter } = owned();
  owner.clock.advance(500);
  owner.record.release();
  await owner.idle(2000);
  expect(counter()).toBe("released");
});

test("the record is not released while a renewal can still land", async () => {
  const { owner, counter } = owned();
  await freeze(owner);
  owner.record.release();
  expect(counter()).toBe("1");
});

test("a delayed renewal does not take the directory back from a new owner", async () => {
  const { owner, process } = owned();
  const thaw = await freeze(owner);
  process("b").start();
  expect(() => owner.record.beforeWrite()).toThrow("was overwritten");
  await thaw();
  expect(() => owner.record.beforeWrite()).toThrow("was overwritten");
});

test("an owner starts and continues on a full disk, and writes its record when space returns", async () => {
  const { path, process } = directory();
  const owner = process("a");
  {
    using _ = spyOn(fs, "writeSync").mockImplementation(() => {
      throw new Error("ENOSPC");
    });
    owner.start();
    await owner.idle(2000);
    owner.record.beforeWrite();
  }
  expect(readFileSync(path, "latin1")).toBe("");
  await owner.idle(500);
  expect(process("b", owner.write).start).toThrow("another member is using");
});

test("a removed record is not created again", async () => {
  const { path, owner } = owned();
  rmSync(path);
  await owner.idle(2000);
  owner.record.beforeWrite();
  owner.record.release();
  expect([existsSync(path), owner.disk.loss]).toEqual([false, ""]);
});
