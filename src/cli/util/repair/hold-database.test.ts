import { expect, test } from "bun:test";
import { memberPaths } from "../../../base/member-paths.ts";
import { MemoryDisk } from "../../../io/memory-disk.ts";
import { holdDatabase } from "./hold-database.ts";

const paths = memberPaths("/copy", "/wal");

function stoppedMember() {
  const disk = new MemoryDisk();
  for (const directory of [paths.snapshotDirectory, "/wal"]) disk.makeDirectory(directory);
  disk.open(paths.databasePath, { create: true }).close();
  return disk;
}

test("holdDatabase rejects a log that a member with another data directory uses", () => {
  const disk = stoppedMember();
  const member = disk.open("/wal/lock", { create: true });
  member.tryLock();
  expect(() => holdDatabase(disk, paths)).toThrow("the write-ahead log in /wal is in use");
  member.close();
  const held = holdDatabase(disk, paths);
  expect(member.tryLock()).toBe(false);
  held.close();
  expect(member.tryLock()).toBe(true);
});

test("holdDatabase creates no lock file, which the member might not be allowed to open", () => {
  const disk = stoppedMember();
  holdDatabase(disk, paths).close();
  expect(disk.list("/wal")).toEqual([]);
});
