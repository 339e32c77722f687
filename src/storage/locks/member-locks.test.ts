import { expect, test } from "bun:test";
import { memberPaths } from "../../base/member-paths.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { MemberLocks } from "./member-locks.ts";

const paths = memberPaths("/data", "");
const { databasePath } = paths;

function lockedDatabase() {
  const disk = new FaultDisk();
  disk.makeDirectory(paths.snapshotDirectory);
  const locks = new MemberLocks();
  const guarded = locks.guard(disk, paths);
  const file = guarded.open(databasePath, { create: true });
  expect(file.tryLock()).toBe(true);
  return { disk, locks, guarded, file, rival: disk.open(databasePath) };
}

test("a held lock passes to the next member, and ends with its file after the release", () => {
  const { locks, guarded, file, rival } = lockedDatabase();
  locks.hold();
  file.close();
  expect(rival.tryLock()).toBe(false);
  const next = guarded.open(databasePath);
  expect(next.tryLock()).toBe(true);
  locks.release();
  expect(rival.tryLock()).toBe(false);
  next.close();
  expect(rival.tryLock()).toBe(true);
});

test("a release ends the lock of a file that no member has borrowed", () => {
  const { locks, file, rival } = lockedDatabase();
  locks.hold();
  file.close();
  locks.release();
  expect(rival.tryLock()).toBe(true);
});

test("a replaced database stays locked and whole, and the next member gets the new one", () => {
  const { disk, locks, guarded, file, rival } = lockedDatabase();
  locks.hold();
  file.writeAt(Uint8Array.of(1), 0, 1, 0);
  file.close();
  disk.open("/data/fetched", { create: true }).close();
  disk.rename("/data/fetched", databasePath);
  locks.abandonReplaced(databasePath);
  expect(guarded.open(databasePath).isCurrent()).toBe(true);
  locks.release();
  expect(rival.tryLock()).toBe(false);
  expect(rival.sizeBytes()).toBe(1);
});
