import { expect, spyOn, test } from "bun:test";
import { MemberWorld } from "../testing/member-world.ts";

test("an idle member leaves a hung disk alone, and does its maintenance afterwards", () => {
  const options = { scrubIntervalMs: 30_000, walSegmentBytes: undefined, isCatchupAutomatic: true };
  const world = new MemberWorld(options).start();
  for (let i = 0; i < 40; i++) {
    world.put(`k${i}`, "v".repeat(60_000));
    world.run();
  }
  world.run(5000);
  const { disk, member } = world;
  const { wal } = member.state.storage;
  const [logBytes, passes] = [wal.sizeBytes, member.parts.scrubber.passes];
  const probes = [];
  disk.probe = (_path, _access, done) => probes.push(done);
  const calls = spyOn(disk, "before");
  world.run(11 * 60_000);
  expect([calls.mock.calls, probes.length]).toEqual([[], 3]);
  disk.probe = undefined;
  for (const done of probes) done();
  world.run(70_000);
  expect(wal.sizeBytes).toBeLessThan(logBytes);
  expect(member.parts.scrubber.passes).toBeGreaterThan(passes);
});

test("a write to a volume that was frozen during a pause waits without blocking reads", () => {
  const world = new MemberWorld().start();
  world.put("a", "old");
  world.run();
  const { disk } = world;
  const probes = [];
  disk.probe = (_path, _access, done) => probes.push(done);
  const calls = spyOn(disk, "before");
  const puts = [1, 2].map(() => {
    const call = world.put("a", "new");
    world.run(500);
    return call;
  });
  expect(world.get("a")).toBe("old");
  expect(calls.mock.calls.filter(([operation]) => operation !== "read")).toEqual([]);
  disk.probe = undefined;
  for (const done of probes) done();
  world.run();
  expect(puts).toMatchObject([
    { answered: true, error: null },
    { answered: true, error: null },
  ]);
});

test("a defragmentation finishes on a disk so slow that a commit is always running", () => {
  const world = new MemberWorld().start();
  const { disk, clock, member } = world;
  disk.syncMode = "step";
  let isDone = false;
  for (let round = 0; round < 200 && !isDone; round++) {
    world.put("k");
    clock.advance(1000);
    disk.step();
    if (round === 20) member.parts.defragmenter.run(() => (isDone = true));
  }
  expect(isDone).toBe(true);
});
