// The database file of a whole member that belongs to `open`.
import { expect, test } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";

const MIB = 1024 * 1024;
const VALUE = "x".repeat(1_000_000);

const databaseOf = (world) => world.member.state.storage.database;
const sizeMib = (world) => databaseOf(world).sizeBytes() / MIB;

function runSeconds(world, seconds) {
  const endMs = world.clock.monotonicMs() + seconds * 1000;
  while (world.clock.monotonicMs() < endMs) world.run(100);
}

function write(world, megabytes) {
  for (let count = 0; count < megabytes; count++) {
    world.put("key", VALUE);
    world.run(10);
  }
}

function compact(world) {
  const call = newTestCall();
  const revision = world.member.state.store.revision();
  world.member.services.kv.compact({ revision, physical: true }, call);
  while (!call.answered) world.run(10);
}

function afterCompaction(keepsFilesSmall = true) {
  const world = new MemberWorld({
    keepsFilesSmall,
    isCatchupAutomatic: true,
    walSegmentBytes: 4_000_000,
  }).start();
  write(world, 24);
  compact(world);
  return world;
}

long.describe("the file of an opened store", () => {
  test("shrinks after each burst, unlike that of a server", () => {
    const [opened, server] = [afterCompaction(), afterCompaction(false)];
    for (const world of [opened, server]) runSeconds(world, 10);
    expect(sizeMib(opened)).toBeLessThan(4);
    expect(sizeMib(server)).toBeGreaterThan(20);
    write(opened, 24);
    runSeconds(opened, 10);
    compact(opened);
    runSeconds(opened, 10);
    expect([sizeMib(opened) < 4, opened.get("key") === VALUE]).toEqual([true, true]);
  });

  test("shrinks at the next start if it was closed early", () => {
    const world = afterCompaction();
    world.stop();
    runSeconds(world.start(), 2);
    expect(sizeMib(world)).toBeLessThan(4);
  });

  test("keeps its size if the load returns within seconds", () => {
    const world = afterCompaction();
    for (let round = 0; round < 4; round++) {
      runSeconds(world, 2);
      expect(sizeMib(world)).toBeGreaterThan(20);
      write(world, 20);
      runSeconds(world, 2);
      compact(world);
    }
  });

  test("waits for a backup, also for one that begins while it shrinks", () => {
    const world = afterCompaction();
    const database = databaseOf(world);
    const begin = database.beginDefragmentation.bind(database);
    let backup = database.openSnapshot();
    let starts = 0;
    database.beginDefragmentation = () => {
      if (++starts === 1) backup = database.openSnapshot();
      return begin();
    };
    for (const expected of [0, 1]) {
      runSeconds(world, 10);
      expect([starts, sizeMib(world) > 20]).toEqual([expected, true]);
      backup.close();
    }
    runSeconds(world, 10);
    expect([starts, sizeMib(world) < 4]).toEqual([2, true]);
  });
});
