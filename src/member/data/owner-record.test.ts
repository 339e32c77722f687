import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { OwnerRecord } from "./owner-record.ts";

const work = mkdtempSync(join(tmpdir(), "cairn-owner-"));
afterAll(() => rmSync(work, { recursive: true }));

/** A directory whose lock every process gets. Each process has its own clock, which stands still unless it runs. */
function directory() {
  const dataDirectory = mkdtempSync(join(work, "data-"));
  mkdirSync(join(dataDirectory, "member"));
  const path = join(dataDirectory, "member", "owner");
  const process = (mount, meanwhile = (_ms) => {}) => {
    const clock = new SimClock();
    const startMs = clock.monotonicMs();
    const record = new OwnerRecord({
      dataDirectory,
      clock,
      onLost: (error) => {
        throw error;
      },
      sleep: (ms) => {
        clock.advance(ms);
        meanwhile(ms);
      },
      mountOf: () => mount.repeat(16),
    });
    const start = () => {
      record.onLocked();
      record.beforeWrite();
      return clock.monotonicMs() - startMs;
    };
    return { record, clock, start };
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
    owner.clock.advance(ms);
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

test("a start waits for an owner that stops meanwhile", () => {
  const { process } = directory();
  const owner = process("a");
  owner.start();
  let waitedMs = 0;
  const second = process("b", (ms) => {
    owner.clock.advance(ms);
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
    owner.clock.advance(60_000);
    process("b").start();
    const resumedMs = owner.clock[name]() + 2800;
    owner.clock[name] = () => resumedMs;
    expect(() => owner.record.beforeWrite()).toThrow("was overwritten");
  },
);

test("of two members that find the directory free, only the first one writes", () => {
  const { process } = directory();
  const [first, second] = [process("a"), process("b")];
  second.record.onLocked();
  first.start();
  expect(() => second.record.beforeWrite()).toThrow("another member is using");
});

test("an owner notices an earlier copy of its own record", () => {
  const { path, process } = directory();
  const owner = process("a");
  owner.start();
  cpSync(path, `${path}.copy`);
  owner.clock.advance(500);
  cpSync(`${path}.copy`, path);
  expect(() => owner.clock.advance(500)).toThrow("was overwritten");
});

test("a failed renewal does not stop the owner, and a later one restores the record", () => {
  const { path, process } = directory();
  const owner = process("a");
  owner.start();
  rmSync(path);
  mkdirSync(path);
  owner.clock.advance(5000);
  owner.record.beforeWrite();
  rmSync(path, { recursive: true });
  owner.clock.advance(500);
  expect(process("b", (ms) => owner.clock.advance(ms)).start).toThrow("another member is using");
});
