import { expect, test } from "bun:test";
import { prepare, request } from "../../server/restore/testing/prepared-restore.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";

test("only a member that started empty offers its log from entry 1", () => {
  const world = new MemberWorld().start();
  expect(world.member.node.storage.baseIndex()).toBe(0);
  world.stop();
  expect(world.start().member.node.storage.baseIndex()).toBe(1);
});

test("the entry of a live restore is offered only within a snapshot, also after a restart", async () => {
  const { world, id } = await prepare();
  await request(world, { action: "commit", id, withUsers: false });
  const { storage } = world.member.node;
  const index = storage.lastIndex();
  expect([storage.baseIndex(), storage.snapshot()?.index]).toEqual([index, index]);
  world.stop();
  expect(world.start().member.node.storage.baseIndex()).toBe(index);
});
