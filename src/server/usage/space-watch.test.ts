import { expect, test } from "bun:test";
import { AlarmType, encodeCompactionRequest } from "../../api/index.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { MemberWorld } from "../testing/member-world.ts";

const WARNING = /^the database is approaching its space quota/;

function fill(world: MemberWorld, bytes: number): void {
  // Rewrites one key, so that a compaction gives the space back.
  for (let i = 0; i < bytes / 10_000; i++) {
    world.put("/registry/events/1", "e".repeat(10_000));
    world.run();
  }
}

function compact(world: MemberWorld): void {
  const request = { revision: world.member.state.store.revision(), physical: false };
  const waiter = { succeed: () => {}, fail: () => {} };
  const { proposer } = world.member.parts;
  proposer.proposeAs(
    MEMBER_ITSELF,
    CommandKind.compaction,
    encodeCompactionRequest,
    request,
    waiter,
  );
  world.run();
  world.run(6000);
}

test.each([true, false])("an alarm goes when there is room again: %p", (autoDisarm) => {
  const world = new MemberWorld({ quotaBytes: 2_000_000, autoDisarm }).start();
  const isArmed = () => world.member.state.alarms.isActive(AlarmType.NOSPACE);
  fill(world, 2_200_000);
  expect(isArmed()).toBe(true);
  world.run(12_000);
  expect(isArmed()).toBe(true);
  compact(world);
  compact(world);
  expect(isArmed()).toBe(!autoDisarm);
  world.stop();
});

test("from 80 % on the log names the largest prefixes, once for each step", () => {
  const world = new MemberWorld({ quotaBytes: 5_000_000 }).start();
  const warnings = () => world.logger.lines.filter(({ message }) => WARNING.test(message));
  fill(world, 3_300_000);
  world.run(12_000);
  expect(warnings()).toEqual([]);
  fill(world, 750_000);
  world.run(12_000);
  world.run(12_000);
  expect(warnings()).toHaveLength(1);
  expect(warnings()[0]!.fields).toMatchObject({ "largest-prefixes": ["/registry/events/ 98 %"] });
  world.stop();
});

test.each([
  [{}, 1],
  [{ compactsWhenFull: true }, 0],
  [{ retention: { mode: "revision", revisions: 1000 } }, 0],
])(
  "at half of the quota, a member with %j warns %i times that nothing compacts",
  (extra, count) => {
    const world = new MemberWorld({ quotaBytes: 500_000, ...extra }).start();
    const warnings = () =>
      world.logger.lines.filter(({ message }) =>
        message.endsWith("set compact-when-full true --endpoints URLS"),
      );
    fill(world, 150_000);
    world.run(12_000);
    expect(warnings()).toEqual([]);
    fill(world, 150_000);
    world.run(24_000);
    expect(warnings()).toHaveLength(count);
  },
);

test.each([
  ["history", 1, false],
  ["live data", 100, true],
])("with --compact-when-full, %s near the quota", (_, keys, warns) => {
  const world = new MemberWorld({ quotaBytes: 500_000, compactsWhenFull: true }).start();
  for (let i = 0; world.member.state.storage.database.inUseBytes() < 420_000; i++) {
    world.put(`key${i % keys}`, "e".repeat(10_000));
    world.run();
  }
  world.run(30_000);
  expect(world.logger.lines.some(({ message }) => WARNING.test(message))).toBe(warns);
});
