import { expect, spyOn, test } from "bun:test";
import { DatabaseDamage } from "../../database/index.ts";
import { MemberWorld } from "../testing/member-world.ts";

test("a member stops although its last checkpoint finds corruption", () => {
  const world = new MemberWorld({ onCorruption() {} }).start();
  world.put("a");
  world.run();
  const { checkpointer, corruption } = world.member.parts;
  const damage = new DatabaseDamage("db", "a page does not match its checksum");
  spyOn(checkpointer, "stop").mockImplementation(() => {
    throw damage;
  });
  world.stop();
  expect(corruption.cause).toBe(damage);
});
